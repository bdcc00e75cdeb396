import { nodeIdOf } from '../ids.ts';
import { partOf } from '../state/reserved.ts';
import { Zones } from './zones.ts';

const SELF = nodeIdOf(new Uint8Array(32).fill(1));
const OTHER = nodeIdOf(new Uint8Array(32).fill(2));
const KEY = `${partOf(SELF)}zone`;
const LISBON = '{"version":1,"zone":"lisbon"}';

it.each([
  ['nothing without a zone', null, null, []],
  ['its zone at first', 'lisbon', null, [{ key: KEY, value: LISBON }]],
  ['nothing after a restart in the same zone', 'lisbon', LISBON, []],
  ['its zone after a move', 'lisbon', '{"version":1,"zone":"porto"}', [{ key: KEY, value: LISBON }]],
  ['a deletion when its zone was taken away', null, LISBON, [{ key: KEY, value: null }]],
])('a node signs %s', (_, own, signed, due) => {
  expect(zonesWith(own, KEY, signed).due).toEqual(due);
});

it('believes the zone that another member signed', () => {
  expect(zonesWith(null, `${partOf(OTHER)}zone`, LISBON).of(OTHER)).toBe('lisbon');
});

it.each([
  '{"version":1,"zone":""}',
  '{"version":2,"zone":"lisbon"}',
  '{"version":1,"zone":"a","zone":"b"}',
  '{"version":1,"zone":"a\\nb"}',
  `{"version":1,"zone":"${'x'.repeat(64)}"}`,
  '"lisbon"',
])('takes %s for no zone', (value) => {
  expect(zonesWith(null, `${partOf(OTHER)}zone`, value).of(OTHER)).toBeNull();
});

it('believes nothing that a member writes about the zone of another', () => {
  for (const key of [`${partOf(SELF)}zone/${OTHER}`, `${partOf(SELF)}${OTHER}/zone`])
    expect(zonesWith(null, key, LISBON).tally([SELF, OTHER]).size).toBe(0);
});

function zonesWith(own: string | null, key: string, value: string | null): Zones {
  const zones = new Zones({ self: SELF, replica: { live: () => [{ value }] }, changed: () => {} }, own);
  zones.read(key);
  return zones;
}
