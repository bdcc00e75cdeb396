/**
 * One connection through a proxy: the dialling socket (near) and the one to the target (far). It passes data on in
 * order. While it is silent it buffers the data.
 */
import net from 'node:net';

/** Which side receives nothing: the one that dialled, the other one, or both. */
export type Silence = 'both' | 'dialler' | 'target';

/** The direction in which data travels. */
export type Direction = 'toTarget' | 'toDialler';

/** Bytes buffered per direction before the sender is paused; about the size of a socket buffer. */
const HELD_BYTES_MAX = 1_048_576;

export interface PipeEvents {
  /** this many bytes were held back */
  kept(bytes: number): void;
  delivered(direction: Direction, chunk: Buffer): void;
  ended(): void;
}

type Said = Buffer | 'end' | 'close';

/** Data that one side has sent and the other has not received yet. */
interface Lane {
  readonly direction: Direction;
  /** sent during a silence */
  kept: Said[];
  heldBytes: number;
}

export class Pipe {
  readonly #near: net.Socket;
  #far: net.Socket | null = null;
  readonly #target: { readonly host: string; readonly port: number };
  readonly #events: PipeEvents;
  readonly #toTarget = laneTo('toTarget');
  readonly #toDialler = laneTo('toDialler');
  #silence: Silence | null = null;
  #ended = false;

  constructor(
    near: net.Socket,
    target: { readonly host: string; readonly port: number },
    events: PipeEvents,
  ) {
    this.#near = near;
    this.#target = target;
    this.#events = events;
    this.#listenTo(near, this.#toTarget);
  }

  get silent(): boolean {
    return this.#silence !== null;
  }

  connect(): void {
    this.#far = net.connect({ ...this.#target, noDelay: true, allowHalfOpen: true });
    this.#listenTo(this.#far, this.#toDialler);
  }

  /** A silence can widen, but only ends as a whole. Otherwise newer data would overtake the buffered data. */
  silence(silence: Silence): void {
    this.#silence = this.#silence === null || this.#silence === silence ? silence : 'both';
  }

  resume(): void {
    if (this.#silence === null) return;
    this.#silence = null;
    if (this.#far === null) {
      // A kernel never completes a dial that was given up. Here that shows as a close, or as a half-close.
      if (!this.#near.readable) return this.destroy();
      this.connect();
    }
    for (const lane of [this.#toTarget, this.#toDialler]) {
      const { kept } = lane;
      lane.kept = [];
      lane.heldBytes = 0;
      for (const said of kept) this.#deliver(lane, said);
      this.#wake(lane);
    }
  }

  reset(): void {
    for (const socket of [this.#near, this.#far]) {
      // Node cannot reset a socket that is sending its FIN. It would leak the handle, and spin for ever at exit.
      if (socket?.writableEnded === socket?.writableFinished) socket?.resetAndDestroy();
      else socket?.destroy();
    }
    this.#end();
  }

  destroy(): void {
    this.#near.destroy();
    this.#far?.destroy();
    this.#end();
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#events.ended();
  }

  #listenTo(socket: net.Socket, lane: Lane): void {
    const hear = (said: Said): void => {
      if (this.#ended) return;
      if (this.#mayPass(lane.direction)) this.#deliver(lane, said);
      else this.#keep(lane, said);
    };
    socket.on('data', hear);
    socket.on('end', () => hear('end'));
    socket.on('drain', () => this.#wake(lane === this.#toTarget ? this.#toDialler : this.#toTarget));
    // The 'close' that follows tells the other side.
    socket.on('error', () => undefined);
    socket.on('close', () => hear('close'));
  }

  #mayPass(direction: Direction): boolean {
    if (this.#silence === null) return true;
    return this.#silence !== 'both' && (this.#silence === 'dialler') === (direction === 'toTarget');
  }

  #keep(lane: Lane, said: Said): void {
    lane.kept.push(said);
    if (typeof said === 'string') return;
    this.#events.kept(said.length);
    lane.heldBytes += said.length;
    if (lane.heldBytes > HELD_BYTES_MAX) this.#sourceOf(lane)?.pause();
  }

  #deliver(lane: Lane, said: Said): void {
    const to = lane.direction === 'toTarget' ? this.#far : this.#near;
    if (said === 'close') this.destroy();
    else if (to === null || to.destroyed) return;
    else if (said === 'end') to.end();
    else {
      this.#events.delivered(lane.direction, said);
      if (!to.write(said)) this.#sourceOf(lane)?.pause();
    }
  }

  /** Lets the sender continue if there is room again. */
  #wake(lane: Lane): void {
    if (lane.heldBytes <= HELD_BYTES_MAX) this.#sourceOf(lane)?.resume();
  }

  #sourceOf(lane: Lane): net.Socket | null {
    return lane.direction === 'toTarget' ? this.#near : this.#far;
  }
}

function laneTo(direction: Direction): Lane {
  return { direction, kept: [], heldBytes: 0 };
}
