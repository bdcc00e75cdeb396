/** Whole numbers on the command lines of the simulator, the lab and the benchmarks. */
import { InvalidArgumentError, Option } from 'commander';

/** An option that takes a whole number from `min` to `max`, and names that range in its help. */
export function whole(flags: string, description: string, min: number, max: number): Option {
  return new Option(flags, `${description} (${min} to ${max})`).argParser(wholeParser(min, max));
}

/** @returns a parser for commander, which accepts only digits */
export function wholeParser(min: number, max: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`);
  };
}
