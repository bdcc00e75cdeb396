import { execFileSync } from 'node:child_process';

/** Prints whether the commit is still known after a garbage collection, and whether its memory was freed. */
const PROGRAM = `
import { VerifiedCommitCache } from '${new URL('signatures.ts', import.meta.url).href}';
const signedIn = (memory) => ({ signature: Buffer.from(memory, 0, 64), message: Buffer.from(memory, 64, 123) });
const commits = new VerifiedCommitCache();
function add() {
  const memory = new ArrayBuffer(65_536);
  commits.add(signedIn(memory));
  return new WeakRef(memory);
}
const shared = add();
await new Promise((resolve) => setImmediate(resolve));
gc();
console.log(JSON.stringify({ isKnown: commits.has(signedIn(new ArrayBuffer(256))), isFreed: !shared.deref() }));
`;

it('remembers a genuine commit without keeping its shared buffer alive', () => {
  const args = ['--expose-gc', '--input-type=module', '--eval', PROGRAM];
  const printed = execFileSync(process.execPath, args, { encoding: 'utf8' });
  expect(JSON.parse(printed)).toEqual({ isKnown: true, isFreed: true });
});
