/**
 * Implements `aethel completion`, which prints a script that lets bash or zsh complete commands and options. The script
 * contains all the words itself, because starting `aethel` on every press of Tab would be noticeably slow.
 */
import { CommandError, EXIT_CODE } from '../errors.ts';
import type { Command } from './command.ts';
import { listCommandOptions } from './program.ts';

const SHELLS = ['bash', 'zsh'];

/** Creates the `completion` command. Its script covers the given commands and `completion` itself. */
export function createCompletionCommand(otherCommands: readonly Command[]): Command {
  const command: Command = {
    name: 'completion',
    summary: 'print a script that completes commands and options in a shell',
    args: '<shell>',
    help: `Shells: ${SHELLS.join(', ')}.`,
    examples: ['aethel completion bash > /etc/bash_completion.d/aethel', 'source <(aethel completion zsh)'],
    isTextOnly: true,
    run: async (context) => {
      const [shell = ''] = context.args;
      if (!SHELLS.includes(shell))
        throw new CommandError(
          `this shell is not supported; completion is available for ${SHELLS.join(' and ')} only`,
        );

      await context.write(createScript([...otherCommands, command], shell));
      return EXIT_CODE.ok;
    },
  };
  return command;
}

function createScript(commands: readonly Command[], shell: string): string {
  // The shell takes the first pattern that matches, so `key add` must come before `key`.
  const suggestions = [...collectSuggestions(commands)];
  const longestFirst = suggestions.toSorted(([a], [b]) => b.length - a.length);
  const caseBranches = longestFirst.map(([typedWords, nextWords]) => formatCaseBranch(typedWords, nextWords));

  // zsh runs the same script as bash, through its compatibility layer.
  const setUpLines = shell === 'zsh' ? ['autoload -U +X bashcompinit && bashcompinit'] : [];
  // In the script, `before` holds the words between `aethel` and the cursor, followed by a space. For `aethel key ad`,
  // it is "key ". If there are no such words, `${before# }` removes the lone space. The `case` statement chooses the
  // words that may follow, and `compgen` keeps those that begin with the word at the cursor ("ad").
  return [
    ...setUpLines,
    '_aethel() {',
    '  local words before="${COMP_WORDS[*]:1:COMP_CWORD-1} "',
    '  case "${before# }" in',
    ...caseBranches,
    '  esac',
    '  COMPREPLY=($(compgen -W "$words" -- "${COMP_WORDS[COMP_CWORD]}"))',
    '}',
    'complete -o default -F _aethel aethel',
    '',
  ].join('\n');
}

/**
 * Maps the words that have been typed to the words that may follow. For example, `key` maps to its subcommands, and
 * `key add` maps to its options.
 */
function collectSuggestions(commands: readonly Command[]): ReadonlyMap<string, ReadonlySet<string>> {
  const suggestions = new Map<string, Set<string>>();
  suggestions.set('', new Set(['--help']));

  for (const command of commands) {
    const words = command.name.split(' ');
    for (const [index, word] of words.entries()) {
      const typedWords = words.slice(0, index).join(' ');
      const nextWords = suggestions.get(typedWords) ?? new Set();
      nextWords.add(word);
      suggestions.set(typedWords, nextWords);
    }

    // `flags` is an option as the help shows it. Only its long name, such as `--json`, is suggested.
    const longOptions = listCommandOptions(command).flatMap(([flags]) => /--[a-z-]+/.exec(flags) ?? []);
    suggestions.set(command.name, new Set([...longOptions, '--help']));
  }
  return suggestions;
}

/** Formats a branch of the script's `case` statement, which offers `nextWords` if the line starts with `typedWords`. */
function formatCaseBranch(typedWords: string, nextWords: ReadonlySet<string>): string {
  const prefix = typedWords === '' ? '' : `${typedWords} `;
  return `    "${prefix}"*) words="${[...nextWords].join(' ')}" ;;`;
}
