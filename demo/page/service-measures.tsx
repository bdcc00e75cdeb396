/**
 * A panel on the demo's page with the measures by which payment systems are compared, for one ledger. They show
 * how much the faults have affected payers. The evidence pack has the same measures on a printable page.
 */
import type { MeasuresView } from '../room/model.ts';
import { getShownFigures } from '../room/reducer.ts';
import { usePage } from './page-context.ts';
import type { MeasureTexts } from './page-texts.ts';

/** Availability is rounded down to this many steps between 0 and 1, so that rounding never reaches the target. */
const AVAILABILITY_STEPS = 10_000;

export function ServiceMeasures() {
  const { view, texts, formatter } = usePage();
  // The view's field `books` holds the state of the ledger.
  const ledger = getShownFigures(view).books;
  const heading = view.closedSession === null ? texts.measures.heading : texts.measures.closedHeading;

  return (
    <section class="panel measures" aria-label={heading}>
      <h2 class="panel-title">{heading}</h2>
      {ledger !== null && ledger.measures !== null && (
        <dl>
          <LedgerMeasures measures={ledger.measures} />
          {ledger.sites.map(({ name, longestPauseMs, isPaying }) => (
            <Measure
              key={name}
              name={`pause-${name}`}
              texts={texts.measures.longestPause}
              value={formatter.formatDuration(longestPauseMs)}
              note={texts.paymentsView.getSiteName(name)}
              isBad={!isPaying}
            />
          ))}
        </dl>
      )}
    </section>
  );
}

function LedgerMeasures({ measures }: { readonly measures: MeasuresView }) {
  const { texts: pageTexts, formatter } = usePage();
  const { measures: texts } = pageTexts;
  const { formatPercent, formatDuration, formatCount } = formatter;
  const { latency } = measures;
  const availability = Math.floor(measures.availability * AVAILABILITY_STEPS) / AVAILABILITY_STEPS;

  return (
    <>
      <Measure
        name="availability"
        texts={texts.availability}
        value={formatPercent(availability)}
        note={texts.describeTarget(formatPercent(measures.availabilityTarget))}
        isBad={measures.availability < measures.availabilityTarget}
      />
      <Measure
        name="latency"
        texts={texts.latency}
        value={formatDuration(latency.p50Ms)}
        note={`p95 ${formatDuration(latency.p95Ms)}\np99 ${formatDuration(latency.p99Ms)}`}
        isBad={false}
      />
      <Measure
        name="over-limit"
        texts={texts.describeOverLimit(formatCount(measures.latencyLimitMs / 1000))}
        value={formatPercent(measures.overLimitShare)}
        note={texts.overLimitNote}
        isBad={measures.overLimitShare > 0}
      />
      <Measure
        name="refused"
        texts={texts.refused}
        value={formatPercent(measures.systemRefusalShare)}
        note={texts.describePayerRefusals(formatPercent(measures.payerRefusalShare))}
        isBad={false}
      />
      <Measure
        name="in-doubt"
        texts={texts.inDoubt}
        value={formatCount(measures.inDoubtCount)}
        note={texts.inDoubtNote}
        isBad={measures.inDoubtCount > 0}
      />
      <Measure
        name="expired"
        texts={texts.expired}
        value={formatCount(measures.expiredCount)}
        note={texts.expiredNote}
        isBad={measures.expiredCount > 0}
      />
    </>
  );
}

interface MeasureProps {
  /** Identifies the measure in any language. */
  readonly name: string;
  readonly texts: MeasureTexts;
  readonly value: string;
  readonly note: string;
  readonly isBad: boolean;
}

/** A click on the label opens the definition, because a touch screen has no tooltips. */
function Measure({ name, texts, value, note, isBad }: MeasureProps) {
  const definitionId = `definition-${name}`;
  return (
    <div data-measure={name} title={texts.definition}>
      <dt>
        <button type="button" class="term" popovertarget={definitionId}>
          {texts.label}
        </button>
        <p id={definitionId} class="definition" popover="auto">
          <strong>{texts.label}.</strong> {texts.definition}
        </p>
      </dt>
      <dd>
        <b class={isBad ? 'is-bad' : ''}>{value}</b>
        <small>{note}</small>
      </dd>
    </div>
  );
}
