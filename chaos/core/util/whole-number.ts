/**
 * Parses command-line options whose value is a whole number. The simulator, the lab and the benchmarks use these
 * helpers with the `commander` library.
 */
import { InvalidArgumentError, Option } from 'commander';

/** Creates an option that accepts a whole number from `min` to `max`, and shows that range in its help text. */
export function createWholeNumberOption(
  flags: string,
  description: string,
  min: number,
  max: number,
): Option {
  const option = new Option(flags, `${description} (${min} to ${max})`);
  return option.argParser(createWholeNumberParser(min, max));
}

/** Creates a parser that accepts a number from `min` to `max` that consists only of digits. */
export function createWholeNumberParser(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    const hasOnlyDigits = /^\d+$/.test(text);
    if (hasOnlyDigits && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`);
  };
}
