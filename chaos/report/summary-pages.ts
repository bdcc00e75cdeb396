/**
 * Creates the printable pages that workloads add to the results of a run (see core/summary-page.ts). A live run and the
 * command `verify`, which checks a stored run again, both use this code and therefore get the same pages.
 */
import type { Op } from '../core/history/op.ts';
import type { RunResults, TargetTexts } from '../core/run/results.ts';
import type { SummaryPage, SummaryPageBuilder } from '../core/summary-page.ts';
import type { TargetWorkload } from '../core/workload.ts';
import { renderSummaryPage } from './html/summary-page.ts';

export interface RenderedSummaryPage extends Pick<SummaryPage, 'fileName' | 'title'> {
  /** The content of the page's file, or null if this run has no such page. */
  readonly html: string | null;
}

type TargetWithWorkloads = TargetTexts & { readonly workloads: readonly TargetWorkload[] };

export class SummaryPageSet {
  readonly #target: TargetWithWorkloads;
  readonly #builders: readonly { readonly page: SummaryPage; readonly builder: SummaryPageBuilder }[];

  constructor(target: TargetWithWorkloads) {
    this.#target = target;
    const pages = target.workloads.flatMap(({ summaryPage }) => summaryPage ?? []);
    this.#builders = pages.map((page) => ({ page, builder: page.createBuilder() }));
  }

  /** Reads the next operation of the history. */
  add(op: Op): void {
    for (const { builder } of this.#builders) builder.add(op);
  }

  /** Returns one item for each page that the target's workloads define. Call this method after the last operation. */
  render(results: RunResults): readonly RenderedSummaryPage[] {
    return this.#builders.map(({ page: { fileName, title }, builder }) => {
      const content = builder.build();
      const html =
        content === null ? null : renderSummaryPage({ title, content, results, target: this.#target });
      return { fileName, title, html };
    });
  }
}
