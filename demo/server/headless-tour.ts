/**
 * Implements `npm run demo -- --once`, which runs the demo's guided tour in the terminal instead of the web page. Each
 * step of the tour is an experiment on a cluster. The terminal shows the step's hypothesis, and then its verdict.
 */
import type { Language } from '../language.ts';
import { createNumberFormatter } from '../page/number-formatter.ts';
import { ENGLISH } from '../page/page-texts.en.ts';
import { PORTUGUESE } from '../page/page-texts.pt.ts';
import type { RoomEvent, TourStep } from '../room/model.ts';
import { Room } from './room.ts';
import type { RoomDependencies } from './room.ts';
import { TERMINAL_TEXTS } from './terminal-texts.ts';
import { TOUR_LEDGER_COUNT } from './tour.ts';
import type { TourPace } from './tour.ts';

export interface TourOutput {
  readonly language: Language;
  readonly print: (line: string) => void;
}

type TourVerdict = 'pass' | 'fail' | 'inconclusive';

const TEXTS_BY_LANGUAGE = { en: ENGLISH, pt: PORTUGUESE } as const;
/**
 * Without an audience, the tour needs no pauses for reading. The demo makes payments continuously, and each step lasts
 * until twenty payments have been made (about two seconds).
 */
const HEADLESS_PACE: TourPace = { readingTimeMs: 0, paymentsPerStep: 20 };

/** Runs the tour until it ends or the signal is aborted, and returns its verdict. */
export async function runHeadlessTour(
  dependencies: RoomDependencies,
  { language, print }: TourOutput,
  signal: AbortSignal,
): Promise<TourVerdict> {
  const texts = TEXTS_BY_LANGUAGE[language];
  const tourEndController = new AbortController();
  let latestSteps: readonly TourStep[] = [];

  const handleEvent = (event: RoomEvent): void => {
    // A `fact` is a line of the page's event log.
    if (event.type === 'fact' && event.fact.type === 'error') {
      print(TERMINAL_TEXTS[language].formatError(event.fact.detail));
    }
    if (event.type !== 'tour') return;

    const changedSteps = event.tour.steps.filter((step, index) => step.state !== latestSteps[index]?.state);
    for (const step of changedSteps) {
      const line = formatStep(step, language);
      if (line !== null) print(line);
    }

    latestSteps = event.tour.steps;
    if (!event.tour.running) tourEndController.abort();
  };

  // The `Room` is the demo's backend, which runs the cluster and the tour. A session is the life of one ledger.
  const room = new Room(dependencies, handleEvent, { pace: HEADLESS_PACE, maxSessions: TOUR_LEDGER_COUNT });
  const roomStopped = room.run(AbortSignal.any([tourEndController.signal, signal]));
  const tourStarted = room.firstSessionReady.then(() => room.execute({ do: 'tour' }));
  // The race throws if the tour cannot be started. It includes `roomStopped` because the room may fail or be stopped
  // before it is ready, in which case `tourStarted` never settles.
  await Promise.race([roomStopped, tourStarted]);
  await roomStopped;

  const passedCount = latestSteps.filter((step) => step.state === 'pass').length;
  print(texts.describeTourResult(passedCount, latestSteps.length));
  return computeTourVerdict(latestSteps);
}

/** A tour fails if any step has failed. It passes only if it has steps and all of them have passed. */
export function computeTourVerdict(steps: readonly Pick<TourStep, 'state'>[]): TourVerdict {
  if (steps.some((step) => step.state === 'fail')) return 'fail';

  const haveAllPassed = steps.length > 0 && steps.every((step) => step.state === 'pass');
  return haveAllPassed ? 'pass' : 'inconclusive';
}

/** Returns the hypothesis of an announced step or the verdict of a finished step. Returns null for all other states. */
function formatStep({ name, node, state, detail }: TourStep, language: Language): string | null {
  if (state === 'waiting' || state === 'running' || state === 'skipped') return null;

  const texts = TEXTS_BY_LANGUAGE[language];
  const { title, hypothesis } = texts.describeStep[name](node ?? '');
  if (state === 'announced') return `${title}: ${hypothesis}`;

  const parts = [`  ${texts.stepStates[state]}`];
  if (detail !== null) parts.push(texts.describeStepDetail(detail, createNumberFormatter(language)));
  return parts.join(' · ');
}
