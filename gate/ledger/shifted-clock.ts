/**
 * Lets the lab shift the wall clock of a ledger process, which loads this module with `--import`. The processes run on
 * the user's own machine, where libfaketime may be missing. Timers and `performance.now()` keep the machine's pace.
 */

/** The lab sends a request over the IPC channel. */
export interface ClockRequest {
  readonly clockOffsetMs: number;
}

/** The process responds with the time that its code now reads, in ms since the epoch. */
export interface ClockResponse {
  readonly nowMs: number;
}

const MachineDate = Date;
let offsetMs = Number(process.env['AETHEL_LAB_CLOCK_OFFSET_MS'] ?? 0);

function readShiftedClock(): number {
  return MachineDate.now() + offsetMs;
}

globalThis.Date = new Proxy(MachineDate, {
  construct: (target, args, newTarget) =>
    Reflect.construct(target, args.length === 0 ? [readShiftedClock()] : args, newTarget) as Date,
  get: (target, property) => (property === 'now' ? readShiftedClock : Reflect.get(target, property)),
});

process.on('message', (request: ClockRequest) => {
  offsetMs = request.clockOffsetMs;
  process.send?.({ nowMs: Date.now() } satisfies ClockResponse);
});
// The listener alone must not keep a process alive that has nothing else to do.
process.channel?.unref();
