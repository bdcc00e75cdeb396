/**
 * Shows a gate while it runs: one line for each finished scenario, and on a terminal a progress bar below these lines.
 * Every step goes to the step log in the gate's directory, and with --verbose also to the output.
 */
import { appendFileSync } from 'node:fs';
import path from 'node:path';
import { FAULT_EVENT, LAB_EVENTS } from '../core/history/events.ts';
import type { Op } from '../core/history/op.ts';
import type { GateObserver, GateOptions, PlannedRun, RunStart } from '../core/run/gate.ts';
import type { Attempt } from '../core/run/results.ts';
import { FILES } from '../core/run/run-directory.ts';
import type { GateEntry, ScenarioSummarizer } from '../core/target.ts';
import { terminalOf } from '../core/util/terminal.ts';
import type { Output, Terminal } from '../core/util/terminal.ts';
import type { Verdict } from '../core/verdict.ts';
import { describeChecks } from './gate.ts';
import { ProgressBar } from './progress-bar.ts';
import type { BarState } from './progress-bar.ts';
import { oneLine } from './text.ts';
import { TimeEstimate } from './time-estimate.ts';

export interface ProgressOptions extends GateOptions {
  /** Whether the output also gets the step log and the tables of the report. Default: false. */
  readonly verbose?: boolean | undefined;
  /** A preliminary gate comes before the one that the user asked for, and gets no line for each scenario. */
  readonly isPreliminary?: boolean;
}

const SIGNS: Readonly<Record<Verdict, { readonly sign: string; readonly colour: number }>> = {
  pass: { sign: '✓', colour: 32 },
  fail: { sign: '✕', colour: 31 },
  inconclusive: { sign: '?', colour: 33 },
  unsupported: { sign: '-', colour: 33 },
  error: { sign: '!', colour: 33 },
  interrupted: { sign: '-', colour: 33 },
};

/** The name on the line for the checks of a run with chapters, which judge all its chapters together. */
const CHECKS_LABEL = 'all checks';

interface OpenScenario {
  readonly entry: GateEntry;
  readonly isChapter: boolean;
  /** On the history's clock. */
  readonly startedAt: number;
  readonly skipReason: string | undefined;
  hasUnprovenFault: boolean;
}

export class Progress implements GateObserver {
  readonly #output: Output;
  readonly #terminal: Terminal;
  readonly #options: ProgressOptions;
  readonly #estimate: TimeEstimate;
  readonly #startedAt = performance.now();
  #bar: ProgressBar | null = null;
  #stepLogFile = '';
  #entries: readonly GateEntry[] = [];
  #run: PlannedRun | null = null;
  #summarizer: ScenarioSummarizer | undefined;
  #scenario: OpenScenario | null = null;
  #scenarioNumber = 1;
  #lastStep = '';

  constructor(output: Output, env: Readonly<Record<string, string | undefined>>, options: ProgressOptions) {
    this.#output = output;
    this.#terminal = terminalOf(output, env);
    this.#options = options;
    this.#estimate = new TimeEstimate(options);
  }

  gateStarted(directory: string, runs: readonly PlannedRun[]): void {
    this.#stepLogFile = path.join(directory, FILES.stepLog);
    this.#entries = runs.flatMap(({ parts }) => parts);
    if (this.#terminal.live) this.#bar = new ProgressBar(this.#output, () => this.#getBarState());
  }

  runStarted({ run, laterRuns, reason }: RunStart): void {
    const { target, nodes } = this.#options;
    this.#run = run;
    this.#summarizer = target.createSummarizer?.(target.createLayout(nodes ?? run.nodes ?? null).nodes);
    this.#scenarioNumber = this.#entries.findIndex((entry) => run.parts.includes(entry)) + 1;
    this.#estimate.startRun([run, ...laterRuns]);

    this.step('starting');
    const names = run.parts.map(({ scenario }) => scenario.name).join(', ');
    if (reason === 'repeat') this.#report(`Second and last attempt, on a new cluster: ${names}`);
    if (reason === 'replay')
      this.#report(`Running ${names} alone, to see whether it fails on a new cluster too`);
  }

  step(line: string): void {
    this.#lastStep = oneLine(line);
    const loggedLine = this.#log(`${this.#run?.scenario.name ?? ''}: ${line}`);
    if (this.#options.verbose === true) this.#print(loggedLine);
  }

  operationAdded(op: Op): void {
    this.#summarizer?.add(op);
    const ownEntry = this.#run?.parts.find(({ scenario }) => scenario === this.#run?.scenario);

    if (LAB_EVENTS.chapter.is(op)) {
      const entry = this.#run?.parts.find(({ scenario }) => scenario.name === op.value.name);
      if (entry !== undefined) this.#startScenario(entry, op.time, op.value.skipped);
    } else if (LAB_EVENTS.mark.is(op) && op.value === 'steady' && ownEntry !== undefined) {
      this.#startScenario(ownEntry, op.time);
    } else if (FAULT_EVENT.is(op) && op.value.phase === 'unproven' && this.#scenario !== null) {
      this.#scenario.hasUnprovenFault = true;
    } else if (LAB_EVENTS.chapterEnd.is(op) && this.#scenario?.isChapter === true) {
      this.#finishChapter(this.#scenario, op.time);
    }
  }

  runEnded(attempt: Attempt): void {
    const { verdict, reasons, results } = attempt;
    const scenario = this.#scenario;
    this.#scenario = null;
    const runName = this.#run?.scenario.name ?? '';
    const outcome = `${verdict.toUpperCase()} in ${formatSeconds(results.tookMs)}`;

    if (verdict === 'unsupported') {
      this.#reportResult(verdict, runName, `skipped: ${reasons[0] ?? ''}`);
    } else if (results.chapters !== undefined) {
      if (scenario !== null) this.#reportResult(verdict, scenario.entry.scenario.name, 'did not finish');
      this.#reportResult(verdict, CHECKS_LABEL, describeChecks([attempt]));
    } else {
      if (scenario !== null) this.#estimate.finishScenario(scenario.entry, { isSkipped: false });
      const summary = scenario && this.#summarizer?.summarize(scenario.startedAt, Infinity);
      this.#reportResult(verdict, runName, summary ? `${outcome}; ${summary.text}` : outcome);
    }

    this.#log(`${runName} ${outcome}`);
    for (const reason of reasons) this.#log(`  ${reason}`);
  }

  /** Prints a line with the sign of the verdict. The line stays. */
  printResult(verdict: Verdict, text: string): void {
    const { sign, colour } = SIGNS[verdict];
    const shownSign = this.#terminal.colours ? `\u001b[${colour}m${sign}\u001b[0m` : sign;
    this.#print(`${shownSign} ${text}`);
  }

  /** Erases the bar, so that other output can follow. */
  stop(): void {
    this.#bar?.stop();
    this.#bar = null;
  }

  #startScenario(entry: GateEntry, startedAt: number, skipReason?: string): void {
    const isChapter = entry.scenario !== this.#run?.scenario;
    this.#scenario = { entry, isChapter, startedAt, skipReason, hasUnprovenFault: false };
    this.#scenarioNumber = this.#entries.indexOf(entry) + 1;
    this.#estimate.startScenario(entry);
  }

  /** The checkers judge a run only at its end. So the sign of a chapter stands for no more than its line states. */
  #finishChapter({ entry, startedAt, skipReason, hasUnprovenFault }: OpenScenario, endedAt: number): void {
    const { name } = entry.scenario;
    this.#scenario = null;
    this.#estimate.finishScenario(entry, { isSkipped: skipReason !== undefined });
    if (skipReason !== undefined) {
      this.#reportResult('unsupported', name, `skipped: ${skipReason}`);
      return;
    }

    const plainSummary = { text: `finished in ${formatSeconds(endedAt - startedAt)}`, isAsExpected: true };
    const { text, isAsExpected } = this.#summarizer?.summarize(startedAt, endedAt) ?? plainSummary;
    if (hasUnprovenFault) this.#reportResult('inconclusive', name, `a fault is not proven; ${text}`);
    else this.#reportResult(isAsExpected ? 'pass' : 'fail', name, text);
  }

  #reportResult(verdict: Verdict, name: string, text: string): void {
    const nameLengths = this.#entries.map(({ scenario }) => scenario.name.length);
    const paddedName = oneLine(name).padEnd(Math.max(CHECKS_LABEL.length, ...nameLengths));
    this.#log(`${SIGNS[verdict].sign} ${name}: ${text}`);
    if (this.#options.isPreliminary !== true) this.printResult(verdict, `${paddedName}  ${oneLine(text)}`);
  }

  #report(line: string): void {
    this.#log(line);
    if (this.#options.isPreliminary !== true) this.#print(oneLine(line));
  }

  /** @returns the line as the step log has it */
  #log(line: string): string {
    const loggedLine = `${formatSeconds(performance.now() - this.#startedAt).padStart(8)}  ${oneLine(line)}`;
    try {
      appendFileSync(this.#stepLogFile, `${loggedLine}\n`);
    } catch {
      // Steps are also logged while a cluster is cleaned up, and a full disk must not stop that.
    }
    return loggedLine;
  }

  #print(line: string): void {
    if (this.#bar === null) this.#output.write(`${line}\n`);
    else this.#bar.printLine(line);
  }

  #getBarState(): BarState {
    const activity = oneLine(this.#scenario?.entry.scenario.name ?? this.#lastStep);
    const position = `${this.#scenarioNumber}/${this.#entries.length}`;
    const state = { ...this.#estimate.compute(), position, activity };
    if (this.#options.isPreliminary !== true) return state;

    // The time left of a preliminary gate would be mistaken for that of the whole command.
    return { ...state, remainingMs: null, activity: `${activity} (${this.#options.backend})` };
  }
}

function formatSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
