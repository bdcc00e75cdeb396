/** An operator whose key is not on any node. It uses the node's own commands. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { newDirectory } from '../../../chaos/test/support/directory.ts';

const MAIN = fileURLToPath(new URL('../../../node/main.ts', import.meta.url));
const COMMAND_MS = 60_000;

export class Operator {
  readonly #directory = newDirectory();

  /** Makes its key. @returns the settings of all nodes */
  async init(): Promise<Readonly<Record<string, string>>> {
    const said = await this.#run(['operator', 'init'], null);
    return { AETHEL_OPERATOR_KEY: /^AETHEL_OPERATOR_KEY=(\w+)$/m.exec(said)?.[1] ?? '' };
  }

  /** @param at the URL of one node, which tells the others */
  async say(word: string, ids: readonly string[], at: string, apiToken: string | null): Promise<void> {
    await this.#run(['member', word, ...ids, '--at', at], apiToken);
  }

  async #run(words: readonly string[], apiToken: string | null): Promise<string> {
    const args = [MAIN, ...words, '--operator', 'key'];
    const env = apiToken === null ? {} : { AETHEL_API_TOKEN: apiToken };
    const options = { cwd: this.#directory, env, timeout: COMMAND_MS };
    return (await promisify(execFile)(process.execPath, args, options)).stdout;
  }
}
