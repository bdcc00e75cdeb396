/**
 * The caption of the guided tour on the demo's page. The tour is a fixed series of steps, most of which inject a fault.
 * The caption shows the progress of all steps. For the current step, it first shows the hypothesis and then the result.
 */
import type { RoomView, TourStep, TourView } from '../room/model.ts';
import { usePage } from './page-context.ts';

/** The symbol for each state of a step. A step has no symbol until it has ended. */
const STATE_SYMBOLS: Readonly<Record<TourStep['state'], string>> = {
  waiting: '',
  announced: '',
  running: '',
  pass: '✓',
  fail: '✗',
  inconclusive: '?',
  skipped: '–',
};

/** Returns the tour that has a caption. A stopped tour has none, because its last step no longer describes the page. */
export function findCaptionedTour({ tour }: RoomView): TourView | null {
  const isStopped = tour?.steps.some(({ state }) => state === 'skipped') === true;
  return isStopped ? null : tour;
}

/** Returns the step that has started last, or else the first step. */
export function findCurrentStep({ steps }: TourView): TourStep | undefined {
  return steps.findLast(({ state }) => state !== 'waiting') ?? steps[0];
}

export function TourCaption() {
  const { view, texts, formatter } = usePage();
  const tour = findCaptionedTour(view);
  if (tour === null) return null;

  const currentStep = findCurrentStep(tour);
  if (currentStep === undefined) return null;

  // Each step has its own function for its texts, which takes the name of the node that the step affects, if any.
  const getStepTexts = (step: TourStep) => texts.describeStep[step.name](step.node ?? '');
  const currentTexts = getStepTexts(currentStep);
  const hasStepEnded = STATE_SYMBOLS[currentStep.state] !== '';
  const hasTourEnded = !tour.running && hasStepEnded;
  const passedCount = tour.steps.filter(({ state }) => state === 'pass').length;

  // The class `for-ears` hides a text on the screen, but leaves it to screen readers.
  return (
    <div class={`tour is-${currentStep.state}`}>
      <ol class="tour-steps">
        {tour.steps.map((step) => (
          <li
            key={step.name}
            class={`tour-step is-${step.state}${step === currentStep ? ' is-current' : ''}`}
          >
            <span aria-hidden="true">{STATE_SYMBOLS[step.state]}</span>
            <span class="for-ears">
              {getStepTexts(step).title}: {texts.stepStates[step.state]}
            </span>
          </li>
        ))}
      </ol>
      <div class="tour-text" role="status" aria-live="polite">
        <h2>
          {currentTexts.title}
          <span class={`verdict is-${currentStep.state}`}>
            {STATE_SYMBOLS[currentStep.state]} {texts.stepStates[currentStep.state]}
            {currentStep.detail !== null && ` · ${texts.describeStepDetail(currentStep.detail, formatter)}`}
          </span>
          {hasTourEnded && (
            <span class="tour-end">{texts.describeTourResult(passedCount, tour.steps.length)}</span>
          )}
        </h2>
        <p>
          {currentStep.state === 'pass' ? (
            currentTexts.conclusion
          ) : (
            <>
              <b>{texts.hypothesis}.</b> {currentTexts.hypothesis}
            </>
          )}
        </p>
      </div>
    </div>
  );
}
