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

/** Why a command has failed. Only a refusal has a message, which the server has written in the page's language. */
export type CommandFailure =
  | { readonly type: 'refused'; readonly message: string }
  | { readonly type: 'unreachable' | 'invalid' | 'forbidden' | 'crashed' };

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
  /** Sends a command to the server. Resolves with null if the command has succeeded. */
  readonly sendCommand: (command: Command) => Promise<CommandFailure | null>;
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
  // The server accepts only commands with the token of its current start, which begins each event stream.
  let token = '';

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

  const connect = (): EventSource => {
    const source = new EventSource('room/events');
    source.addEventListener('token', (message) => {
      token = message.data as string;
    });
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
    return source;
  };
  let eventSource = connect();

  setInterval(() => {
    // A browser reconnects by itself, but not after an error response, which a proxy sends while the demo restarts.
    if (eventSource.readyState === EventSource.CLOSED) eventSource = connect();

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
    sendCommand: (command) => postCommand(command, token),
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

async function postCommand(command: Command, token: string): Promise<CommandFailure | null> {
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
    if (response.status === 400) return { type: 'invalid' };
    if (response.status === 403) return { type: 'forbidden' };
    if (response.status === 500) return { type: 'crashed' };
    if (response.status !== 409) return { type: 'unreachable' };

    const problem = (await response.json()) as { readonly detail: string };
    return { type: 'refused', message: problem.detail };
  } catch {
    return { type: 'unreachable' };
  }
}
