/** Measures how far a store is from filling its disk. runtime/disk-reserve.ts explains the numbers. */
import { statfsSync, statSync } from 'node:fs';
import type { Database } from './lmdb-environment.ts';

export interface StoreSpace {
  readonly roomBytes: number;
  readonly usedBytes: number;
  readonly liveBytes: number;
  readonly leafBytes: number;
}

interface Stats {
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

/** @returns null when the file system has no size, or cannot be asked. The next commit reports a broken one. */
export function spaceOf(db: Database, file: string): StoreSpace | null {
  try {
    const { blocks, bavail, bsize } = statfsSync(file);
    if (blocks === 0) return null;
    const stats = db.getStats() as Stats;
    const usedBytes = (stats.lastPageNumber + 1) * stats.pageSize;
    return {
      roomBytes: bavail * bsize + statSync(file).size - usedBytes,
      usedBytes,
      liveBytes: (stats.treeBranchPageCount + stats.treeLeafPageCount + stats.overflowPages) * stats.pageSize,
      leafBytes: stats.treeLeafPageCount * stats.pageSize,
    };
  } catch {
    return null;
  }
}
