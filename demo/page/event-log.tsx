/** The event log of the demo's page, and a hidden element that announces important log entries to screen readers. */
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { LogEntry } from '../room/model.ts';
import { usePage } from './page-context.ts';

/**
 * An entry is announced only if no other important entry follows within this time, because entries can arrive faster
 * than a screen reader speaks.
 */
const ANNOUNCEMENT_DELAY_MS = 1500;

/** Shows all log entries, newest first. */
export function EventLog() {
  const { view, texts, formatter } = usePage();
  const { log, cluster } = view;

  // The list items are memoised, because the view changes far more often than its log. Each line of the log has a time
  // (`at`) and an entry (`fact`).
  const listItems = useMemo(
    () =>
      log.toReversed().map((line) => (
        <li key={line.id} class={`log-line is-${getSeverity(line.fact)}`}>
          <time>{formatter.formatElapsedTime(line.at - cluster.startedAt)}</time>
          <span>{texts.describeLogEntry(line.fact, formatter)}</span>
        </li>
      )),
    [log, texts, formatter, cluster.startedAt],
  );

  return (
    <section class="panel log" aria-label={texts.logHeading}>
      <h2 class="panel-title">{texts.logHeading}</h2>
      <ol tabIndex={0} aria-label={texts.logHeading}>
        {listItems}
      </ol>
    </section>
  );
}

/** Announces the newest important log entry to screen readers. Skipped entries can still be read in the log. */
export function ScreenReaderAnnouncer() {
  const { view, texts, formatter } = usePage();
  const [announcedEntry, setAnnouncedEntry] = useState<LogEntry | null>(null);
  const timerRef = useRef<number | undefined>(undefined);
  const importantLine = view.log.findLast((line) => getSeverity(line.fact) !== 'plain');

  useEffect(() => {
    if (importantLine === undefined) return;

    const announce = (): void => setAnnouncedEntry(importantLine.fact);
    window.clearTimeout(timerRef.current);
    timerRef.current = window.setTimeout(announce, ANNOUNCEMENT_DELAY_MS);
  }, [importantLine?.id]);

  // The CSS class `for-ears` hides the element from everything except screen readers.
  return (
    <p class="for-ears" role="status" aria-live="polite">
      {announcedEntry !== null && texts.describeLogEntry(announcedEntry, formatter)}
    </p>
  );
}

/** Returns the severity that determines an entry's colour. All entries that are not `plain` count as important. */
function getSeverity(entry: LogEntry): 'plain' | 'good' | 'warn' | 'bad' {
  switch (entry.type) {
    case 'written':
      return entry.unconfirmedCopies === undefined ? 'plain' : 'warn';
    case 'started':
    case 'renewed':
    case 'reconciled':
      return 'plain';
    case 'mode':
      // P2P is the normal transport, and HTTP is the fallback. Otherwise, the node has no working transport.
      if (entry.to === 'P2P') return 'good';
      return entry.to === 'HTTP' ? 'warn' : 'bad';
    case 'reach':
      return entry.reach === 'up' ? 'good' : 'bad';
    case 'states':
      // If there is only one distinct state, all nodes hold the same records.
      return entry.count === 1 ? 'good' : 'warn';
    // `begun` and `ended` are the start and the end of a fault.
    case 'begun':
    case 'error':
      return 'bad';
    case 'proof':
      // `proven` means that the fault was shown to have taken effect.
      return entry.proven ? 'plain' : 'warn';
    case 'tour':
      return entry.state === 'pass' ? 'good' : 'bad';
    case 'paying':
      return entry.isPaying ? 'good' : 'bad';
    case 'audited':
      if (entry.verdict === 'pass') return 'good';
      return entry.verdict === 'fail' ? 'bad' : 'warn';
    case 'conflict':
    case 'takeover':
      return 'warn';
    case 'ended':
    // `settled` means that a conflict on a key has been resolved.
    case 'settled':
      return 'good';
  }
}
