// For by-hand checks: runs a workload with four clients; on SIGUSR2 (trouble is over) gives a verdict.
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';

const { main } = (await import('/app/workload.mjs')).workloads;
const use = main.submit ?? Object.values(main.calls)[0];
const accepted = [];
let [serial, good, bad, hung, running] = [0, 0, 0, 0, true];

async function urlFor(client) {
  const all = (await lookup('app', { all: true, family: 4 })).map((each) => each.address).sort();
  return `http://${all[client % all.length]}:8080`;
}
async function one(client) {
  const id = `i${serial++}`;
  try {
    const res = await use({ url: await urlFor(client), id, signal: AbortSignal.timeout(15_000) });
    await res.arrayBuffer();
    if (!res.ok) throw new Error(res.status);
    accepted.push(id);
    return ++good;
  } catch (error) {
    if (error.name === 'TimeoutError') hung++;
    bad++;
  }
}

while (!(await one(0)) || !(await one(1))) await sleep(300);
bad = 0;
const clients = [0, 1, 2, 3].map(async (client) => {
  await sleep(client * 50);
  for (; running; await sleep(main.every)) await one(client);
});
const over = once(process, 'SIGUSR2');
await sleep(2000);
const before = bad;
console.log('ready');
await over;
await sleep(8000);
const during = bad - before;
good = 0;
bad = 0;
await sleep(3000);
running = false;
await Promise.all(clients);

const found = { failing: good ? bad : bad || 1, hung, lost: 0, unprocessed: 0, twice: 0 };
if (main.list && good) {
  await sleep(4000);
  const counts = new Map();
  for (const item of await main.list({ url: await urlFor(0), signal: AbortSignal.timeout(10_000) })) {
    const id = item.id ?? item;
    counts.set(id, (counts.get(id) ?? 0) + (item.processed ?? 1));
  }
  for (const id of accepted) {
    if (!counts.has(id)) found.lost++;
    else if (counts.get(id) === 0) found.unprocessed++;
  }
  found.twice = [...counts.values()].filter((count) => count > 1).length;
}
const verdict = Object.values(found).some(Boolean) ? 'BROKEN' : 'sound';
console.log(verdict, JSON.stringify({ ...found, accepted: accepted.length, before, during }));
process.exit(0);
