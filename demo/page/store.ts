/**
 * The page's copy of the room: a snapshot from the server, then the same events through the same function. Events are
 * collected and drawn once per frame, so a busy cluster costs no more frames than a quiet one.
 */
import { useEffect, useState } from 'preact/hooks';
import { reduceRoom } from '../room/reduce.ts';
import type { Command } from '../room/commands.ts';
import type { RoomEvent, RoomView } from '../room/model.ts';

/** The server sends something twice a second. After this long without a message, the page is out of date. */
const STALE_MS = 2500;
const LOOK_EVERY_MS = 250;
/** A hidden tab gets no frames and must not collect events without limit. */
const WAITING_MAX = 5000;

export interface Shown {
  /** null before the first snapshot */
  readonly view: RoomView | null;
  /** no message for a while; the page shows an old state */
  readonly isStale: boolean;
}

export interface Room {
  readonly shown: () => Shown;
  /** the server's current time, derived from its last message; stands still while stale */
  readonly now: () => number;
  /** @returns a function that stops listening */
  readonly onChange: (listener: () => void) => () => void;
  /** called with every event, for animations */
  readonly onEvent: (listener: (event: RoomEvent) => void) => () => void;
  /** @returns null if accepted, else the reason */
  readonly send: (command: Command) => Promise<string | null>;
}

export function openRoom(): Room {
  const listeners = new Set<() => void>();
  const watchers = new Set<(event: RoomEvent) => void>();
  let shown: Shown = { view: null, isStale: false };
  let waiting: RoomEvent[] = [];
  let heardAt = performance.now();
  let frame = 0;

  const change = (next: Shown): void => {
    shown = next;
    for (const listener of listeners) listener();
  };
  const take = (): void => {
    frame = 0;
    const events = waiting;
    waiting = [];
    if (shown.view === null) return;
    change({ view: events.reduce(reduceRoom, shown.view), isStale: false });
    for (const event of events) for (const watcher of watchers) watcher(event);
  };

  const source = new EventSource('room/events');
  source.addEventListener('snapshot', (message) => {
    heardAt = performance.now();
    waiting = [];
    change({ view: JSON.parse(message.data) as RoomView, isStale: false });
  });
  source.addEventListener('events', (message) => {
    heardAt = performance.now();
    waiting.push(...(JSON.parse(message.data) as readonly RoomEvent[]));
    if (waiting.length > WAITING_MAX) take();
    else if (frame === 0) frame = requestAnimationFrame(take);
  });
  setInterval(() => {
    const isStale = performance.now() - heardAt > STALE_MS;
    if (isStale !== shown.isStale) change({ ...shown, isStale });
  }, LOOK_EVERY_MS);

  return {
    shown: () => shown,
    now: () =>
      (shown.view?.cluster.now ?? 0) + (shown.isStale ? 0 : Math.min(STALE_MS, performance.now() - heardAt)),
    onChange: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    onEvent: (watcher) => {
      watchers.add(watcher);
      return () => watchers.delete(watcher);
    },
    send,
  };
}

async function send(command: Command): Promise<string | null> {
  const token = document.querySelector<HTMLMetaElement>('meta[name="aethel-room-token"]')?.content ?? '';
  try {
    const response = await fetch('room/command', {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'accept-language': document.documentElement.lang,
        'x-aethel-room-token': token,
      },
      body: JSON.stringify(command),
    });
    if (response.ok) return null;
    const problem = (await response.json()) as { readonly detail?: unknown };
    return typeof problem.detail === 'string' ? problem.detail : `HTTP ${response.status}`;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** Renders again after every change of the room. */
export function useShown(room: Room): Shown {
  const [, redraw] = useState(0);
  useEffect(() => room.onChange(() => redraw((count) => count + 1)), [room]);
  return room.shown();
}
