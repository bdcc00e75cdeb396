/**
 * Chooses how far V8's heap may grow between two full garbage collections (ADR 75). A small heap limits the garbage
 * that strangers can cause. But a full collection takes about 80 ms of processor time, and a node that moves many
 * records would run one every few megabytes. Strangers cannot move records, so their number decides.
 */
export interface HeapGrowthModules {
  readonly monotonicMs: () => number;
  /** the memory of the process without mapped files, as a share of its limit */
  readonly memoryShare: () => number;
  /** V8 applies the value at the end of its next full collection */
  readonly setPercent: (percent: number) => void;
}

export const HEAP_GROWTH = {
  /** What V8 chooses by itself in a container of 512 MB. With 70, a flood of strangers takes 20 MiB more. */
  calmPercent: 30,
  /** Full collections then take 4 % of a snapshot's processor time instead of 22 %. Raising it costs memory. */
  busyPercent: 150,
  /** A node is busy from this many records in a window. A guess: fewer rarely cause a full collection. */
  busyRecords: 2_000,
  /** The heap stays small above this share of the memory limit. A guess; ADR 81 has the peaks in 512 MB. */
  memoryShareMax: 0.4,
  /** A guess: longer than the time between two pages of a snapshot. */
  windowMs: 2_000,
} as const;

export class HeapGrowth {
  readonly #modules: HeapGrowthModules;
  #percent: number = HEAP_GROWTH.calmPercent;
  #sinceMs: number;
  #records = 0;

  constructor(modules: HeapGrowthModules) {
    this.#modules = modules;
    this.#sinceMs = modules.monotonicMs();
    modules.setPercent(this.#percent);
  }

  /**
   * Call it after each step of the core. An idle core ticks too, so no timer is needed.
   *
   * @param records how many the step loads, stores or sends; a large one counts once per KiB
   */
  stepped(records: number): void {
    const { monotonicMs, memoryShare } = this.#modules;
    const { calmPercent, busyPercent, busyRecords, memoryShareMax, windowMs } = HEAP_GROWTH;
    const nowMs = monotonicMs();
    this.#records += records;
    const isBusy = this.#records >= busyRecords;
    if (!isBusy && nowMs - this.#sinceMs < windowMs) return;
    this.#beginWindow(isBusy && memoryShare() <= memoryShareMax ? busyPercent : calmPercent, nowMs);
  }

  /**
   * Call it after the records are loaded, before libp2p is. V8 accepts cached code only under the flags that it was
   * compiled with, and the image's cache comes from an empty node.
   */
  reset(): void {
    this.#beginWindow(HEAP_GROWTH.calmPercent, this.#modules.monotonicMs());
  }

  #beginWindow(percent: number, nowMs: number): void {
    if (percent !== this.#percent) this.#modules.setPercent(percent);
    this.#percent = percent;
    this.#sinceMs = nowMs;
    this.#records = 0;
  }
}
