import { toNodeId } from '../ids.ts';
import { getReservedPrefix } from '../state/reserved.ts';
import { Zones } from './zones.ts';

const SELF = toNodeId(new Uint8Array(32).fill(1));
const OTHER = toNodeId(new Uint8Array(32).fill(2));
const KEY = `${getReservedPrefix(SELF)}zone`;
const LISBON = '{"version":1,"zone":"lisbon"}';

it.each([
  ['nothing without a zone', null, null, []],
  ['its zone at first', 'lisbon', null, [{ key: KEY, value: LISBON }]],
  ['nothing after a restart in the same zone', 'lisbon', LISBON, []],
  ['its zone after a move', 'lisbon', '{"version":1,"zone":"porto"}', [{ key: KEY, value: LISBON }]],
  ['a deletion when its zone was taken away', null, LISBON, [{ key: KEY, value: null }]],
])('a node signs %s', (_, own, signed, due) => {
  expect(zonesWith(own, KEY, signed).pendingEntries).toEqual(due);
});

it('believes the zone that another member signed', () => {
  expect(zonesWith(null, `${getReservedPrefix(OTHER)}zone`, LISBON).findZone(OTHER)).toBe('lisbon');
});

it.each([
  '{"version":1,"zone":""}',
  '{"version":2,"zone":"lisbon"}',
  '{"version":1,"zone":"a","zone":"b"}',
  '{"version":1,"zone":"a\\nb"}',
  `{"version":1,"zone":"${'x'.repeat(64)}"}`,
  '"lisbon"',
])('takes %s for no zone', (value) => {
  expect(zonesWith(null, `${getReservedPrefix(OTHER)}zone`, value).findZone(OTHER)).toBeNull();
});

it('believes nothing that a member writes about the zone of another', () => {
  for (const key of [`${getReservedPrefix(SELF)}zone/${OTHER}`, `${getReservedPrefix(SELF)}${OTHER}/zone`])
    expect(zonesWith(null, key, LISBON).countMembersByZone([SELF, OTHER]).size).toBe(0);
});

function zonesWith(own: string | null, key: string, value: string | null): Zones {
  const zones = new Zones(
    { self: SELF, replica: { getLiveRecords: () => [{ value }] }, onZoneChanged: () => {} },
    own,
  );
  zones.indexKey(key);
  return zones;
}
