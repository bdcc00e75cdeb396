import {
  matchesAnyPrefix,
  FULL_RIGHTS,
  findTokenRights,
  computeSaltedHash,
  type ApiToken,
  type Rights,
} from './tokens.ts';

const READER: Rights = { read: ['a/'], write: [], operate: false };
const SECRET = 'k'.repeat(42);

it('finds a token by its id, and knows it by its hash', () => {
  const apiTokens = new Map([
    tokenOf('00000001', `${SECRET}1`, FULL_RIGHTS),
    tokenOf('00000002', `${SECRET}2`, READER),
  ]);
  const tokens = { apiToken: null, apiTokens };
  expect(findTokenRights(`aethel_00000002_${SECRET}2`, tokens)).toBe(READER);
  expect(findTokenRights(`aethel_00000001_${SECRET}2`, tokens)).toBeNull();
  expect(findTokenRights(`aethel_00000003_${SECRET}2`, tokens)).toBeNull();
  expect(findTokenRights(`aethel_00000002_${SECRET}2 `, tokens)).toBeNull();
  expect(findTokenRights('', tokens)).toBeNull();
});

it('takes the token of the settings for everything, whatever it looks like', () => {
  const apiToken = `aethel_00000001_${SECRET}x`;
  const tokens = { apiToken, apiTokens: new Map([tokenOf('00000001', `${SECRET}1`, READER)]) };
  expect(findTokenRights(apiToken, tokens)).toBe(FULL_RIGHTS);
  expect(findTokenRights(`aethel_00000001_${SECRET}1`, tokens)).toBe(READER);
  expect(findTokenRights('secret', { apiToken: 'secret' })).toBe(FULL_RIGHTS);
  expect(findTokenRights('', { apiToken: null })).toBeNull();
});

it('takes nothing else for a token that it has seen, and forgets it with the file', () => {
  const text = `aethel_00000001_${SECRET}1`;
  const ofFile = { apiToken: null, apiTokens: new Map([tokenOf('00000001', `${SECRET}1`, READER)]) };
  for (const tokens of [ofFile, { apiToken: text }]) {
    expect([findTokenRights(text, tokens), findTokenRights(text, tokens)]).not.toContain(null);
    for (const wrong of [text.slice(0, -1), `${text.slice(0, -1)}2`, `A${text.slice(1)}`, text + text, ''])
      expect(findTokenRights(wrong, tokens)).toBeNull();
  }
  const replaced = new Map([tokenOf('00000001', `${SECRET}2`, READER)]);
  expect(findTokenRights(text, { apiToken: null, apiTokens: replaced })).toBeNull();
});

it('covers the keys that begin with a prefix', () => {
  expect(['a/', 'a/b', 'a', 'b', 'A/b'].filter((key) => matchesAnyPrefix(['a/'], key))).toEqual([
    'a/',
    'a/b',
  ]);
  expect(matchesAnyPrefix([''], 'b')).toBe(true);
  expect(matchesAnyPrefix([], 'b')).toBe(false);
});

function tokenOf(id: string, secret: string, rights: Rights): [string, ApiToken] {
  const salt = id.repeat(4);
  return [id, { salt, hash: computeSaltedHash(salt, `aethel_${id}_${secret}`), rights }];
}
