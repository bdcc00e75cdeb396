/**
 * Follows a page as a reader would. The language of a fenced block says what to do with it:
 *
 *   sh       Run it. If it or its opening line says "Ctrl-C", interrupt it once it has printed its text.
 *            An opening line with "exit 1" names the exit code of its last command.
 *   text     The block before it must print each of these lines. `…` stands for anything.
 *   others   Save it, if its first line is a comment with a file name. With "append" in the opening line, add it.
 *
 * Any other block is an error, so that no command is skipped unnoticed.
 */
import path from 'node:path';
import { blocksOf } from '../support/fenced-blocks.ts';
import type { Terminal } from '../support/terminal.ts';

export interface Step {
  readonly section: string;
  readonly script: string;
  readonly needsInterrupt: boolean;
  readonly expected: string[];
}

export function stepsOf(markdown: string): readonly Step[] {
  const steps: Step[] = [];
  for (const { section, language, remark, body, file } of blocksOf(markdown)) {
    const previous = steps.at(-1);
    const step = { section, needsInterrupt: false, expected: [] };
    if (language === 'sh')
      steps.push({
        ...step,
        script: expectExitCode(body, remark),
        needsInterrupt: (remark + body).includes('Ctrl-C'),
      });
    else if (language === 'text' && previous) previous.expected.push(...body.trimEnd().split('\n'));
    else if (file === undefined) throw new Error(`neither a command, its output nor a file:\n${body}`);
    else {
      const redirection = remark === 'append' ? '>>' : '>';
      const script = `mkdir -p ${path.dirname(file)}; cat ${redirection}${file} <<'EOF'\n${body}EOF`;
      steps.push({ ...step, script });
    }
  }
  return steps;
}

/** @throws if a command fails, or does not print what the page says */
export async function follow({ script, needsInterrupt, expected }: Step, terminal: Terminal): Promise<void> {
  const missing = (output: string): readonly string[] =>
    expected.filter((line) => !patternOf(line).test(output));
  if (needsInterrupt) {
    if (expected.length === 0) throw new Error(`the page does not say what this prints: ${script}`);
    await terminal.start(script, (output) => missing(output).length === 0);
    return terminal.interrupt();
  }
  const output = await terminal.run(script);
  if (missing(output).length > 0)
    throw new Error(`${script}did not print\n${missing(output).join('\n')}\nbut\n${output}`);
}

/** Returns a script that succeeds only if the commands end with the exit code that the remark names. */
function expectExitCode(commands: string, remark: string): string {
  const code = /\bexit (\d+)/.exec(remark)?.[1];
  if (code === undefined) return commands;
  return `status=0; ${commands.trimEnd()} || status=$?\ntest $status = ${code}\n`;
}

function patternOf(line: string): RegExp {
  const literal = line.trim().replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&');
  return new RegExp(literal.replaceAll(/ *… */g, '.*').replaceAll(/ +/g, '[ \\t]+'));
}
