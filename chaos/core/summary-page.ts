/**
 * Defines how a workload adds a printable page to the results of a run. Such a page summarises the run in the terms of
 * the workload's own field, for a reader who will not study the full report.
 *
 * The workload supplies plain texts that it has derived from the run's history. The lab adds what ran and the verdict,
 * writes the page into the run's directory, and links it from the report. The command `verify` creates the page again,
 * and refuses a pack whose page differs. The content must therefore not depend on the clock, the machine or the locale.
 */
import type { Op } from './history/op.ts';

/** A text in the two languages of the reports. */
export interface BilingualText {
  readonly english: string;
  readonly portuguese: string;
}

export interface SummaryPage {
  /** The name of the page's file in the run's directory, such as `payments.html`. */
  readonly fileName: string;
  readonly title: BilingualText;
  /** Creates the builder for one run. */
  createBuilder(): SummaryPageBuilder;
}

export interface SummaryPageBuilder {
  /** Reads the next operation of the history. */
  add(op: Op): void;
  /** Returns the content after the last operation, or null if the run should have no such page. */
  build(): SummaryPageContent | null;
}

/** The content of a page. It should fit on one A4 sheet in each language. */
export interface SummaryPageContent {
  /** The English label of each fault that concerns this page. The target's translations supply the Portuguese. */
  readonly faultLabels: readonly string[];
  readonly sections: readonly SummarySection[];
}

/** A section shows its table first, then its paragraphs, and then its list. */
export interface SummarySection {
  readonly title: BilingualText;
  readonly table?: SummaryTable;
  readonly paragraphs?: readonly BilingualText[];
  readonly listItems?: readonly BilingualText[];
}

export interface SummaryTable {
  /** The heading of each column of values. */
  readonly columns: readonly BilingualText[];
  readonly rows: readonly SummaryRow[];
}

export interface SummaryRow {
  readonly label: BilingualText;
  /** One value for each column. */
  readonly values: readonly BilingualText[];
  /** Explains what the values mean. */
  readonly definition: BilingualText;
}
