import { nodeIdOf } from '../ids.ts';
import { partOf } from '../state/reserved.ts';
import { Zones } from './zones.ts';

const SELF = nodeIdOf(new Uint8Array(32).fill(1));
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

function zonesWith(own: string | null, key: string, value: string | null): Zones {
  const zones = new Zones({ self: SELF, replica: { live: () => [{ value }] } }, own);
  zones.read(key);
  return zones;
}
