/** Plays the control room's tour without a page, and prints each step and its verdict in the page's words. */
import type { Language } from '../language.ts';
import { figuresOf } from '../page/format.ts';
import { ENGLISH } from '../page/page-words.en.ts';
import { PORTUGUESE } from '../page/page-words.pt.ts';
import type { RoomEvent, TourStep } from '../room/model.ts';
import { Room } from './room.ts';
import type { RoomModules } from './room.ts';
import type { TourPace } from './tour.ts';

export interface TourOutput {
  readonly language: Language;
  readonly print: (line: string) => void;
}

const WORDS = { en: ENGLISH, pt: PORTUGUESE } as const;
/** Nobody reads along, so a step lasts for two seconds of payments. */
const PACE: TourPace = { readMs: 0, transfers: 20 };

/** Resolves when the tour has ended, or the signal has stopped it. */
export async function playTour(
  modules: RoomModules,
  { language, print }: TourOutput,
  signal: AbortSignal,
): Promise<ReturnType<typeof verdictOf>> {
  const words = WORDS[language];
  const ended = new AbortController();
  let steps: readonly TourStep[] = [];
  const follow = (event: RoomEvent): void => {
    if (event.type === 'fact' && event.fact.type === 'error')
      print(words.fact(event.fact, figuresOf(language)));
    if (event.type !== 'tour') return;
    const changed = event.tour.steps.filter(({ state }, i) => state !== steps[i]?.state);
    for (const line of changed.flatMap((step) => lineOf(step, language) ?? [])) print(line);
    steps = event.tour.steps;
    if (!event.tour.running) ended.abort();
  };
  const room = new Room(modules, follow, { pace: PACE, sessions: 1 });
  const running = room.run(AbortSignal.any([ended.signal, signal]));
  await Promise.race([running, room.opened.then(() => room.execute({ do: 'tour' }))]);
  await running;
  print(words.tourEnded(steps.filter(({ state }) => state === 'pass').length, steps.length));
  return verdictOf(steps);
}

/** A tour passes only if it has steps and all of them passed. */
export function verdictOf(steps: readonly Pick<TourStep, 'state'>[]): 'pass' | 'fail' | 'inconclusive' {
  if (steps.some(({ state }) => state === 'fail')) return 'fail';
  return steps.length > 0 && steps.every(({ state }) => state === 'pass') ? 'pass' : 'inconclusive';
}

/** @returns null for a state that is not worth a line */
function lineOf({ name, node, state, detail }: TourStep, language: Language): string | null {
  if (state === 'waiting' || state === 'running' || state === 'skipped') return null;
  const [words, figures] = [WORDS[language], figuresOf(language)];
  const { title, hypothesis } = words.step[name](node ?? '');
  if (state === 'announced') return `${title}: ${hypothesis}`;
  return [`  ${words.verdict[state]}`, ...(detail === null ? [] : [words.detail(detail, figures)])].join(
    ' · ',
  );
}
