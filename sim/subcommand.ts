/** Shared by the subcommands of `npm run sim`: parses the options and rejects invalid ones. */
const USAGE = 3;

export interface Subcommand<O extends { readonly help: boolean }> {
  readonly name: string;
  readonly help: string;
  /** throws if the arguments are invalid */
  readonly parse: () => O;
  /** @returns the exit code */
  readonly run: (options: O) => number;
}

/** @returns the exit code */
export function subcommand<O extends { readonly help: boolean }>({
  name,
  help,
  parse,
  run,
}: Subcommand<O>): number {
  let options: O;
  try {
    options = parse();
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    console.error(`sim ${name}: ${message.split('\n')[0]}`);
    return USAGE;
  }
  if (options.help) {
    console.log(help);
    return 0;
  }
  return run(options);
}

/** @throws RangeError */
export function wholeNumber(name: string, text: string, min: number, max: number): number {
  const value = /^\d+$/.test(text) && text.length <= String(max).length ? Number(text) : Number.NaN;
  if (!(value >= min && value <= max))
    throw new RangeError(`${name} takes whole numbers from ${min} to ${max}`);
  return value;
}
