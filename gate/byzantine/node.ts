/**
 * A member that lies: the product's own program, but what leaves its core is untrue (sim/liar.ts). It takes part on
 * both lungs as any other member.
 *
 *     AETHEL_LIES=covers,crowds AETHEL_LIE_MS=3000 node gate/byzantine/node.ts
 *
 * It starts with the first lie. Every AETHEL_LIE_MS it moves on to the next one, provided it has told the current one
 * or was not asked for it. After the last lie it starts over. It spreads records once it has AETHEL_LIE_LINKS members
 * on P2P; the default is 1.
 */
import assert from 'node:assert/strict';
import type { Core } from '../../node/protocol/core.ts';
import type { Signer } from '../../node/protocol/state/signature.ts';
import { isLie } from '../../sim/lies/table.ts';
import { editOnLoad } from './edits.ts';
import { LyingCore } from './lying-core.ts';
import { untrueCore } from './untrue-core.ts';

const names = (process.env['AETHEL_LIES'] ?? '').split(',').filter(isLie);
const lieMs = Number(process.env['AETHEL_LIE_MS'] ?? 0);
const links = Number(process.env['AETHEL_LIE_LINKS'] ?? 1);
assert(names.length > 0, 'AETHEL_LIES names no lie');
// The node refuses settings that it does not know.
delete process.env['AETHEL_LIES'];
delete process.env['AETHEL_LIE_MS'];
delete process.env['AETHEL_LIE_LINKS'];

let liar: LyingCore | null = null;

function lieWith(core: Core, identity: Signer): void {
  liar = new LyingCore(core, identity, links);
  tell();
}

function tell(): void {
  const [name] = names;
  if (name !== undefined) liar?.tell(name);
}

function tellNext(): void {
  if (liar?.hasHadTurn !== true) return;
  names.push(...names.splice(0, 1));
  tell();
}

Reflect.set(globalThis, 'lieWith', lieWith);
editOnLoad([untrueCore]);
if (lieMs > 0) setInterval(tellNext, lieMs).unref();

// The edit applies only to later imports. Imported by URL, because the lab must not depend on the node's internals.
await import(new URL('../../node/main.ts', import.meta.url).href);
