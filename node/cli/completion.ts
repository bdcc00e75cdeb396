/**
 * `completion`: a script that lets the shell complete commands and options. The script lists all words itself, because
 * starting `aethel` on every Tab press would be noticeably slow.
 */
import { CommandError, EXIT } from '../errors.ts';
import type { Command } from './command.ts';
import { optionsOf } from './program.ts';

const SHELLS = ['bash', 'zsh'];

export function completionCommand(others: readonly Command[]): Command {
  const command: Command = {
    name: 'completion',
    summary: 'print a script that completes commands and options in a shell',
    args: '<shell>',
    help: `Shells: ${SHELLS.join(', ')}.`,
    examples: ['aethel completion bash > /etc/bash_completion.d/aethel', 'source <(aethel completion zsh)'],
    isPlain: true,
    run: async ({ args: [shell = ''], write }) => {
      if (!SHELLS.includes(shell)) throw new CommandError(`completion knows ${SHELLS.join(' and ')} only`);
      await write(scriptFor([...others, command], shell === 'zsh'));
      return EXIT.ok;
    },
  };
  return command;
}

function scriptFor(commands: readonly Command[], isZsh: boolean): string {
  const next = new Map<string, Set<string>>([['', new Set(['--help'])]]);
  for (const command of commands) {
    const words = command.name.split(' ');
    for (const [i, word] of words.entries()) {
      const before = words.slice(0, i).join(' ');
      next.set(before, (next.get(before) ?? new Set()).add(word));
    }
    const long = optionsOf(command).flatMap(([flags]) => /--[a-z-]+/.exec(flags) ?? []);
    next.set(command.name, new Set([...long, '--help']));
  }
  // The longest first, because a command's arguments follow its words.
  const cases = [...next]
    .toSorted(([a], [b]) => b.length - a.length)
    .map(
      ([before, words]) => `    "${before === '' ? '' : `${before} `}"*) words="${[...words].join(' ')}" ;;`,
    );
  return [
    ...(isZsh ? ['autoload -U +X bashcompinit && bashcompinit'] : []),
    '_aethel() {',
    '  local words before="${COMP_WORDS[*]:1:COMP_CWORD-1} "',
    '  case "${before# }" in',
    ...cases,
    '  esac',
    '  COMPREPLY=($(compgen -W "$words" -- "${COMP_WORDS[COMP_CWORD]}"))',
    '}',
    'complete -o default -F _aethel aethel',
    '',
  ].join('\n');
}
