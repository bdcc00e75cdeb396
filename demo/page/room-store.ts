/**
 * Connects the demo's page, which is called the control room, to its server. The store keeps the page's copy of the
 * room's data.
 *
 * The server first sends a snapshot and then streams events. The store applies the events with the same reducer as the
 * server. It collects them and applies them once per animation frame, so that a burst of events causes only one render.
 */
import { useEffect, useState } from 'preact/hooks';
import { reduceRoom } from '../room/reducer.ts';
import type { Command } from '../room/commands.ts';
import type { RoomEvent, RoomView } from '../room/model.ts';

/**
 * After this long without a message, the page counts as out of date. The server sends at least two messages per second.
 */
const STALE_AFTER_MS = 2500;
const STALE_CHECK_INTERVAL_MS = 250;
/**
 * If more events than this are pending, they are applied at once. A hidden tab gets no animation frames, and would
 * otherwise collect events without limit.
 */
const MAX_PENDING_EVENTS = 5000;

export interface RoomStoreState {
  /** The room's data, or null before the first snapshot has arrived. */
  readonly view: RoomView | null;
  /** Whether the server has been silent for so long that `view` is probably outdated. */
  readonly isStale: boolean;
}

export interface RoomStore {
  readonly getState: () => RoomStoreState;
  /** Estimates the server's current time from its last message. The time stands still while the state is stale. */
  readonly getServerTime: () => number;
  /** Calls the listener after every change of the state. Returns a function that removes the listener. */
  readonly onChange: (listener: () => void) => () => void;
  /** Calls the listener with every event, which animations need. Returns a function that removes the listener. */
  readonly onEvent: (listener: (event: RoomEvent) => void) => () => void;
  /** Sends a command to the server. Resolves with an error message, or with null if the command succeeded. */
  readonly sendCommand: (command: Command) => Promise<string | null>;
}

/** Connects to the server's event stream, and returns a store that follows that stream. */
export function createRoomStore(): RoomStore {
  const changeListeners = new Set<() => void>();
  const eventListeners = new Set<(event: RoomEvent) => void>();
  let state: RoomStoreState = { view: null, isStale: false };
  let pendingEvents: RoomEvent[] = [];
  let lastMessageAt = performance.now();
  // The id from `requestAnimationFrame`, or 0 while no frame is requested.
  let frameRequestId = 0;

  const setState = (newState: RoomStoreState): void => {
    state = newState;
    for (const listener of changeListeners) listener();
  };

  const applyPendingEvents = (): void => {
    frameRequestId = 0;
    const events = pendingEvents;
    pendingEvents = [];
    if (state.view === null) return;

    setState({ view: events.reduce(reduceRoom, state.view), isStale: false });
    for (const event of events) {
      for (const listener of eventListeners) listener(event);
    }
  };

  const source = new EventSource('room/events');
  source.addEventListener('snapshot', (message) => {
    lastMessageAt = performance.now();
    // The snapshot already includes the effects of all earlier events.
    pendingEvents = [];
    setState({ view: JSON.parse(message.data) as RoomView, isStale: false });
  });
  source.addEventListener('events', (message) => {
    lastMessageAt = performance.now();
    const events = JSON.parse(message.data) as readonly RoomEvent[];
    pendingEvents.push(...events);

    if (pendingEvents.length > MAX_PENDING_EVENTS) applyPendingEvents();
    else if (frameRequestId === 0) frameRequestId = requestAnimationFrame(applyPendingEvents);
  });

  setInterval(() => {
    const isStale = performance.now() - lastMessageAt > STALE_AFTER_MS;
    if (isStale !== state.isStale) setState({ ...state, isStale });
  }, STALE_CHECK_INTERVAL_MS);

  return {
    getState: () => state,
    getServerTime: () => {
      const lastServerTime = state.view?.cluster.now ?? 0;
      if (state.isStale) return lastServerTime;
      return lastServerTime + Math.min(STALE_AFTER_MS, performance.now() - lastMessageAt);
    },
    onChange: (listener) => {
      changeListeners.add(listener);
      return () => changeListeners.delete(listener);
    },
    onEvent: (listener) => {
      eventListeners.add(listener);
      return () => eventListeners.delete(listener);
    },
    sendCommand: postCommand,
  };
}

/** Returns the store's current state, and renders the calling component again after every change. */
export function useRoomState(store: RoomStore): RoomStoreState {
  // The counter is never read. Incrementing it makes Preact render the component again.
  const [, setChangeCount] = useState(0);
  useEffect(() => {
    const unsubscribe = store.onChange(() => setChangeCount((count) => count + 1));
    return unsubscribe;
  }, [store]);
  return store.getState();
}

async function postCommand(command: Command): Promise<string | null> {
  // The server puts a token into the page's HTML, and accepts only commands that carry this token.
  const tokenElement = document.querySelector<HTMLMetaElement>('meta[name="aethel-room-token"]');
  const token = tokenElement?.content ?? '';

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
