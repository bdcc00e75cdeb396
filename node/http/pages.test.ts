import { EventEmitter } from 'node:events';
import type { ServerResponse } from 'node:http';
import { eventually } from '../../test/support/http-client.ts';
import { Pages } from './pages.ts';

const LIMITS = { pageBytesMax: 10, allBytesMax: 30, patienceMs: 60_000, turnMaxMs: 60_000 };

it('gives the next page to the address that holds least, however many another one waits for', async () => {
  const pages = new Pages(LIMITS);
  const built: string[] = [];
  const turns: Promise<void>[] = [];
  const ask = (address: string): EventEmitter => {
    const response = responseTo(address);
    const build = (weighs: (bytes: number) => void): void => {
      built.push(address);
      weighs(10);
    };
    turns.push(pages.turn(response as unknown as ServerResponse).then(build));
    return response;
  };
  const greedy = Array.from({ length: 10 }, () => ask('10.0.0.1'));
  const modest = ask('10.0.0.2');
  await eventually(() => built.length === 3);
  expect(built).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.1']);
  for (const received of greedy.slice(0, 2)) received.emit('close');
  await eventually(() => built.length === 5);
  // The second of them had no page yet.
  expect(built.slice(3)).toEqual(['10.0.0.1', '10.0.0.1']);
  // Nobody may be left waiting: it would fail a minute later.
  await eventually(() => {
    for (const received of [...greedy, modest]) received.emit('close');
    return built.length === turns.length;
  });
  await Promise.all(turns);
});

it('leaves the thread to others between two pages', async () => {
  const pages = new Pages(LIMITS);
  const order: string[] = [];
  const build = async (): Promise<void> => {
    const weighs = await pages.turn(responseTo('10.0.0.1') as unknown as ServerResponse);
    order.push('page');
    setTimeout(() => order.push('others'), 0);
    for (const end = performance.now() + 20; performance.now() < end;);
    weighs(1);
  };
  await Promise.all([build(), build(), build()]);
  expect(order).toEqual(['page', 'others', 'page', 'others', 'page']);
});

function responseTo(remoteAddress: string): EventEmitter {
  const socket = { remoteAddress };
  return Object.assign(new EventEmitter(), { destroyed: false, socket, req: { socket } });
}
