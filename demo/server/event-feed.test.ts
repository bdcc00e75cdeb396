import { readSse } from '../sse.ts';
import type { SseMessage } from '../sse.ts';
import type { RoomEvent, RoomView } from '../room/model.ts';
import { createEmptyRoomView, reduceRoom } from '../room/reducer.ts';
import { EventFeed } from './event-feed.ts';
import type { EventFeedOptions, FeedConnection } from './event-feed.ts';

describe('the feed of the control room', () => {
  it('gives a newcomer a snapshot, then events, several to a message', async () => {
    const { feed, say } = room();
    say('before');
    const page = new Page();
    feed.connect(page, undefined);
    say('one');
    say('two');
    feed.flush();
    expect((await page.messages()).map(({ name }) => name)).toEqual(['snapshot', 'events']);
    expect(await page.details()).toEqual(['before', 'one', 'two']);
  });

  it('gives one that comes back exactly what it missed', async () => {
    const { feed, say } = room();
    const first = new Page();
    feed.connect(first, undefined);
    say('one');
    feed.flush();
    first.leave();
    say('two');
    say('three');
    feed.flush();
    const again = new Page();
    feed.connect(again, await first.lastId());
    expect((await again.messages()).map(({ name }) => name)).toEqual(['events']);
    expect(await again.details()).toEqual(['two', 'three']);
  });

  it.each([
    ['another session', 'ffffffffffff-1'],
    ['a number that was never given', 'unknown'],
    ['nonsense', '\u0000'],
  ])('starts anew for an id of %s', async (_, id) => {
    const { feed, say } = room();
    say('one');
    const page = new Page();
    feed.connect(page, id);
    expect((await page.messages()).map(({ name }) => name)).toEqual(['snapshot']);
  });

  it('starts anew for one that was away longer than the ring remembers', async () => {
    const { feed, say } = room({ maxMissedEvents: 10 });
    const first = new Page();
    feed.connect(first, undefined);
    feed.flush();
    first.leave();
    for (let i = 0; i < 50; i += 1) say(String(i));
    const again = new Page();
    feed.connect(again, await first.lastId());
    expect((await again.messages()).map(({ name }) => name)).toEqual(['snapshot']);
  });

  it('keeps nothing for a page that does not read, and brings it up to date when it does', async () => {
    const { feed, say, view } = room({ maxMissedEvents: 10 });
    const slow = new Page();
    feed.connect(slow, undefined);
    slow.isFull = true;
    say('fills the socket');
    feed.flush();
    for (let i = 0; i < 100; i += 1) {
      say(String(i));
      feed.flush();
    }
    expect((await slow.messages()).map(({ name }) => name)).toEqual(['snapshot', 'events']);
    slow.isFull = false;
    slow.drain();
    expect((await slow.messages()).map(({ name }) => name)).toEqual(['snapshot', 'events', 'snapshot']);
    expect(JSON.parse((await slow.messages()).at(-1)?.data ?? '')).toEqual(view());
  });

  it('lets a page beyond its limit poll, and keeps one connected when another has left', async () => {
    const { feed, say } = room({ maxConnections: 1 });
    const first = new Page();
    expect(feed.connect(first, undefined)).toBe(true);
    say('one');
    const firstPoll = new Page();
    expect(feed.connect(firstPoll, undefined)).toBe(false);
    say('two');
    const secondPoll = new Page();
    feed.connect(secondPoll, await firstPoll.lastId());
    expect([await firstPoll.details(), await secondPoll.details()]).toEqual([['one'], ['two']]);
    first.leave();
    expect(feed.connect(new Page(), undefined)).toBe(true);
  });
});

function room(options: EventFeedOptions = {}): {
  readonly feed: EventFeed;
  readonly say: (detail: string) => void;
  readonly view: () => RoomView;
} {
  let view = createEmptyRoomView(0, 'processes');
  const feed = new EventFeed(() => view, { batchDelayMs: 1_000_000, ...options });
  const say = (detail: string): void => {
    const event: RoomEvent = { type: 'fact', at: 0, fact: { type: 'error', detail } };
    view = reduceRoom(view, event);
    feed.append(event);
  };
  return { feed, say, view: () => view };
}

class Page implements FeedConnection {
  isFull = false;
  readonly #heard: { drain: (() => void)[]; close: (() => void)[] } = { drain: [], close: [] };
  #text = '';

  write(text: string): boolean {
    this.#text += text;
    return !this.isFull;
  }

  on(event: 'drain' | 'close', heard: () => void): void {
    this.#heard[event].push(heard);
  }

  destroy(): void {
    this.leave();
  }

  drain(): void {
    for (const heard of this.#heard.drain) heard();
  }

  leave(): void {
    for (const heard of this.#heard.close) heard();
  }

  async messages(): Promise<readonly SseMessage[]> {
    const text = this.#text;
    const chunks = (async function* () {
      yield new TextEncoder().encode(text);
    })();
    const messages: SseMessage[] = [];
    for await (const message of readSse(chunks)) messages.push(message);
    return messages;
  }

  async lastId(): Promise<string> {
    return [...this.#text.matchAll(/^id: (.*)$/gm)].at(-1)?.[1] ?? '';
  }

  /** what was told, whichever way it came */
  async details(): Promise<readonly string[]> {
    const details: string[] = [];
    for (const { name, data } of await this.messages()) {
      const parsed: unknown = JSON.parse(data);
      const facts =
        name === 'snapshot'
          ? (parsed as RoomView).log.map(({ fact }) => fact)
          : (parsed as readonly Extract<RoomEvent, { type: 'fact' }>[]).map(({ fact }) => fact);
      for (const fact of facts) if (fact.type === 'error') details.push(fact.detail);
    }
    return details;
  }
}
