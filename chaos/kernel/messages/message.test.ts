import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { ENGLISH } from './english.ts';
import { inWords, Message, say } from './message.ts';
import { PORTUGUESE } from './portuguese.ts';

const CHAOS = fileURLToPath(new URL('../..', import.meta.url));
const CODES = Object.keys(ENGLISH) as (keyof typeof ENGLISH)[];

describe('the catalogues', () => {
  it('have the same codes', () => {
    expect(Object.keys(PORTUGUESE)).toEqual(CODES);
  });

  it.each(CODES)('use the same parameters in both languages: %s', (code) => {
    expect(PORTUGUESE[code]).not.toBe('');
    expect(parametersOf(PORTUGUESE[code])).toEqual(parametersOf(ENGLISH[code]));
  });

  it('have no message that the lab never uses', () => {
    const source = globSync('**/*.ts', { cwd: CHAOS })
      .filter((file) => !file.startsWith('kernel/messages/'))
      .map((file) => readFileSync(path.join(CHAOS, file), 'utf8'))
      .join('\n');
    const used = new Set([...source.matchAll(/'([a-z0-9-]+\.[a-z0-9-]+)'/g)].map(([, code]) => code));
    // `mark.${line.mark}`: any code of this form.
    const forms = [...source.matchAll(/`([a-z0-9-]+\.[^`\s]*\$\{[^`]*)`/g)].map(
      ([, form = '']) => new RegExp(`^${form.replaceAll(/\$\{[^}]*\}/g, '[A-Za-z0-9-]+')}$`),
    );
    expect(CODES.filter((code) => !used.has(code) && !forms.some((form) => form.test(code)))).toEqual([]);
  });

  it('say nothing twice, so that a text leads back to its message', () => {
    expect(new Set(Object.values(ENGLISH)).size).toBe(CODES.length);
  });
});

describe('a message', () => {
  const lost = say('model.silent', { key: 'fact/7', node: 'node2' });

  it('is worded in the language of its reader', () => {
    expect(inWords(lost, 'en')).toBe('a watch on node2 never had the write of fact/7');
    expect(inWords(lost, 'pt')).toBe('um watch em node2 nunca recebeu a escrita de fact/7');
  });

  it('may be a part of another one, alone or in a list', () => {
    const why = say('reason.check', { claim: say('claim.lost-writes'), detail: [lost, 'ENOSPC'] });
    expect(inWords(why, 'pt')).toBe(
      'nenhuma escrita confirmada se perde: um watch em node2 nunca recebeu a escrita de fact/7; ENOSPC',
    );
  });

  it('needs every parameter, and no other', () => {
    // @ts-expect-error: `node` is missing
    say('model.silent', { key: 'fact/7' });
    // @ts-expect-error: there is no `nodes`
    say('model.silent', { key: 'fact/7', node: 'node2', nodes: 3 });
    // @ts-expect-error: there is no such code
    say('lost-writes.found', {});
    expect(inWords({ code: 'model.silent', params: {} }, 'en')).toBe('a watch on  never had the write of ');
  });

  it('puts parameters in as they are, whatever they look like', () => {
    expect(inWords(say('wait.write', { node: '{node} $& constructor' }), 'en')).toBe(
      'an acknowledged write on {node} $& constructor',
    );
    expect(inWords({ code: 'constructor', params: {} }, 'en')).toBe('constructor');
  });

  it('survives a file, but not one that nests without end', () => {
    expect(Message.parse(JSON.parse(JSON.stringify(lost)))).toEqual(lost);
    let deep: unknown = lost;
    for (let i = 0; i < 10_000; i += 1) deep = { code: 'reason.check', params: { claim: deep, detail: '' } };
    expect(Message.safeParse(deep).success).toBe(false);
  });
});

function parametersOf(text: string): readonly string[] {
  return [...new Set([...text.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => name))].toSorted();
}
