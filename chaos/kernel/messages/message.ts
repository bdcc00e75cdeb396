/**
 * What the lab tells people: a code with parameters, worded in the reader's language when it is shown. English and
 * Portuguese stand in catalogues beside this file; message.test.ts holds both complete.
 *
 *     say('lost-writes.lost', { key: 'fact/7', node: 'node2' })
 *
 * A wrong code, and a parameter too few or too many, is a type error.
 */
import { z } from 'zod';
import { ENGLISH } from './english.ts';
import { PORTUGUESE } from './portuguese.ts';

const CATALOGUES = { en: ENGLISH, pt: PORTUGUESE } as const;
type Language = keyof typeof CATALOGUES;

export interface Message {
  readonly code: string;
  readonly params: Readonly<Record<string, Param>>;
}

/**
 * A message, or a text that is the same in every language: an error of the machine or a name.
 */
export type Localized = Message | string;

/** A list is shown with semicolons between its items. */
type Param = Localized | number | readonly Localized[];

type Code = keyof typeof ENGLISH;

type Names<Text extends string> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Name | Names<Rest>
  : never;

type Params<C extends Code> = [Names<(typeof ENGLISH)[C]>] extends [never]
  ? []
  : [params: { readonly [Name in Names<(typeof ENGLISH)[C]>]: Param }];

export function say<C extends Code>(code: C, ...[params]: Params<C>): Message {
  return { code, params: params ?? {} };
}

/** @returns null where this lab has no such message */
export function sayKnown(code: string): Message | null {
  return Object.hasOwn(ENGLISH, code) ? { code, params: {} } : null;
}

export function inWords(localized: Param, language: Language): string {
  if (typeof localized === 'string') return localized;
  if (typeof localized === 'number')
    return language === 'pt' ? String(localized).replace('.', ',') : String(localized);
  if (isList(localized)) return localized.map((one) => inWords(one, language)).join('; ');
  const catalogue: Readonly<Record<string, string>> = CATALOGUES[language];
  const { code, params } = localized;
  // A newer lab may have said it.
  if (!Object.hasOwn(catalogue, code)) return code;
  return (catalogue[code] ?? '').replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    inWords(Object.hasOwn(params, name) ? (params[name] ?? '') : '', language),
  );
}

export function english(localized: Localized): string {
  return inWords(localized, 'en');
}

function isList(param: Param): param is readonly Localized[] {
  return Array.isArray(param);
}

const Text = z.string().max(20_000);
/** As deep as any message of the lab goes, and more: a file from anywhere must not nest without end. */
const DEPTH_MAX = 8;

/** A message as files have it. */
export const Message: z.ZodType<Message> = messageOf(DEPTH_MAX);
export const Localized: z.ZodType<Localized> = z.union([Text, Message]);

function messageOf(depth: number): z.ZodType<Message> {
  const inner = depth === 0 ? Text : z.union([Text, messageOf(depth - 1)]);
  const Param = z.union([z.number(), inner, z.array(inner).max(10_000).readonly()]);
  return z.strictObject({
    code: z.string().max(100),
    params: z.record(z.string().max(100), Param).readonly(),
  });
}
