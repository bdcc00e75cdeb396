/** The lab's end of ./proxy-program.ts. Conditions keep their functions here, and the program calls them back. */
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { FaultError } from '../../core/fault.ts';
import type { LinkCondition } from '../../core/link.ts';
import { jsonOrText } from '../../core/util/json.ts';
import type { Order, Report, Rule } from './proxy-program.ts';

export interface Route extends Omit<Rule, 'toxic' | 'asks'> {
  readonly condition: LinkCondition;
}

/** The program's files by name, its main one first. */
export function programFiles(): readonly (readonly [name: string, source: string])[] {
  return ['proxy-program.ts', 'proxy.ts', 'pipe.ts'].map((name) => [
    name,
    readFileSync(new URL(`./${name}`, import.meta.url), 'utf8'),
  ]);
}

/** With these, V8 collects passed data before it piles up. */
export const NODE_FLAGS = ['--no-warnings', '--max-semi-space-size=1', '--max-old-space-size=256'];

export class RemoteProxy {
  readonly #input: Writable;
  /** by the fault that they belong to */
  readonly #routes = new Map<string, readonly Route[]>();
  readonly #applying: PromiseWithResolvers<void>[] = [];
  #masks: Readonly<Record<string, string>> = {};
  #hasEnded = false;

  /** @param input and `output` of the program */
  constructor(input: Writable, output: Readable) {
    this.#input = input;
    createInterface({ input: output })
      .on('line', (line) => void this.#heard(Object(jsonOrText(line)) as Report))
      .on('close', () => {
        this.#hasEnded = true;
        for (const { reject } of this.#applying.splice(0)) reject(new FaultError('the proxy has ended'));
      });
  }

  /** Replaces the routes of one fault. Resolves when they are in force. @param masks see `Order`. @throws FaultError */
  async set(owner: string, given: readonly Route[], masks = this.#masks): Promise<void> {
    if (this.#hasEnded) throw new FaultError('the proxy has ended');
    this.#masks = masks;
    this.#routes.set(
      owner,
      given.map((route) => ({ ...route, id: `${owner} ${route.id}` })),
    );
    if (given.length === 0) this.#routes.delete(owner);
    const rules = [...this.#routes.values()]
      .flat()
      .map(({ condition, ...rule }) => ({ ...rule, toxic: condition, asks: condition.decide !== undefined }));
    const applied = Promise.withResolvers<void>();
    this.#applying.push(applied);
    this.#order({ rules, masks });
    await applied.promise;
  }

  async #heard(report: Report): Promise<void> {
    if ('hit' in report) this.#conditionOf(report.hit)?.hit?.();
    if ('ask' in report) {
      const action = (await this.#conditionOf(report.rule)?.decide?.(report.request)) ?? null;
      this.#order({ answer: report.ask, action });
    }
    if (!('applied' in report)) return;
    const applied = this.#applying.shift();
    if (report.error === undefined) applied?.resolve();
    else applied?.reject(new FaultError(`the proxy: ${report.error}`));
  }

  #conditionOf(id: string): LinkCondition | undefined {
    return [...this.#routes.values()].flat().find((route) => route.id === id)?.condition;
  }

  #order(order: Order): void {
    this.#input.write(`${JSON.stringify(order)}\n`);
  }
}
