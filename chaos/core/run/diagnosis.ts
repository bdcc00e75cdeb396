/**
 * Builds the diagnosis of a run, which helps a user to find the cause of a failure. The diagnosis lists the log
 * messages that each node first printed after the first fault, and the errors with which the calls of clients failed.
 * The verdict of the run does not depend on the diagnosis.
 *
 * Similar messages are counted as one group. Two messages have the same pattern, and belong to the same group, if they
 * differ only in words that contain digits.
 */
import { stripVTControlCharacters } from 'node:util';
import type { Cluster } from '../cluster.ts';
import { FAULT_EVENT, LAB_EVENTS } from '../history/events.ts';
import type { InferOp, Op } from '../history/op.ts';
import type { Diagnosis } from './results.ts';
import { findStackFrame, isContinuationLine } from './stack-trace.ts';

const MAX_GROUPS_SHOWN = 3;
const MAX_PATTERNS = 2_000;
const MAX_LINE_CHARS = 300;
/** Stack frames are searched only in this many characters of a line. */
const MAX_TRACE_LINE_CHARS = 1_000;
/** The text of a crash has this many lines if the log ends without an error. */
const LAST_LINES_COUNT = 4;
// The error that has ended a process is searched within these three limits from the end of its log. They are guesses.
const LOG_TAIL_CHARS = 200_000;
const CRASH_PERIOD_MS = 5_000;
const MAX_CRASH_MESSAGES = 10;
/** Matches a message whose level is a warning. The level stands near the beginning, before any word for an error. */
const WARNING_WORDS = /^(?:(?!error|exception|fatal|panic).){0,80}warn(?:ing)?\b/i;
/** Matches the lines that runtimes and package managers print after any crash. */
const EXIT_NOTICE = /^(?:Node\.js v\d|npm (?:ERR!|error|notice)|error Command failed|exit status \d)/;
const ERROR_WORDS = /error|exception|fatal|panic|fail|refused|time[d ]*out|\b(emerg|crit)\b/i;
/** This bonus exceeds any realistic count, so errors rank above all other messages. */
const ERROR_RANK_BONUS = 1e9;

/** The first message with a certain pattern (`text`), its time (`at`), and how often the pattern occurred (`times`). */
type MessageGroup = Diagnosis['failedCalls'][number];
type NodeDiagnosis = Diagnosis['nodes'][number];

/** A fault on the connections from some nodes to other nodes. */
interface LinkFault {
  /** The nodes that open the connections, or null for all nodes. */
  readonly sources: readonly string[] | null;
  readonly destinations: readonly string[];
}

interface LogLine {
  readonly text: string;
  readonly epochMs: number;
}

/** Reads the operations of a run while they are recorded, and combines them with the nodes' logs at the end. */
export class DiagnosisBuilder {
  readonly #failedCallsByPattern = new Map<string, MessageGroup>();
  /** The name of a node appears here once for each time that the node exited unexpectedly. */
  readonly #exitedNodes: string[] = [];
  readonly #linkFaults: LinkFault[] = [];
  /** The nodes that were affected by a fault other than a link fault. */
  readonly #affectedNodes = new Set<string>();
  // Infinity until the first fault, so that every time counts as before that fault.
  #firstFaultAt = Infinity;

  add(op: Op): void {
    // Clients have a number as their `process`. The field `f` names the operation, such as `write`.
    const isClientOperation = typeof op.process === 'number';
    if (isClientOperation && op.error !== undefined && op.time >= this.#firstFaultAt)
      countMessage(this.#failedCallsByPattern, `${op.f}: ${op.error}`, op.time);

    if (LAB_EVENTS.died.is(op)) this.#exitedNodes.push(op.node);
    if (FAULT_EVENT.is(op) && op.value.phase === 'begun') this.#addFault(op);
  }

  /**
   * Builds the diagnosis after the run has ended.
   *
   * @param logs the log of each node. Each line begins with a timestamp, as the container engine writes it.
   * @param knownLinks the pairs of nodes in which the first node is known to connect to the second
   * @param toRunTime converts ms since the Unix epoch to ms since the run began
   */
  build(
    logs: ReadonlyMap<string, string>,
    knownLinks: Cluster['dependencies'],
    toRunTime: (epochMs: number) => number,
  ): Diagnosis {
    const nodes = Array.from(logs, ([node, log]) => ({
      node,
      isVictim: this.#affectedNodes.has(node),
      deaths: this.#exitedNodes.filter((exitedNode) => exitedNode === node).length,
      ...this.#findNewMessages(log, toRunTime),
    }));
    return {
      nodes,
      links: this.#listLinks(knownLinks),
      failedCalls: selectTopGroups(this.#failedCallsByPattern),
    };
  }

  #addFault(event: InferOp<typeof FAULT_EVENT>): void {
    const { spec, nodes } = event.value;
    this.#firstFaultAt = Math.min(this.#firstFaultAt, event.time);

    if (spec.kind === 'link') {
      const sources = spec['from'] as string[] | undefined;
      this.#linkFaults.push({ sources: sources ?? null, destinations: nodes });
      return;
    }
    // A partition that cuts nodes off lists them in `isolated`. Other faults list their victims in `nodes`.
    for (const node of spec.isolated ?? nodes) this.#affectedNodes.add(node);
  }

  /** Lists the known links and the links that a fault names, each once, and marks the links that a fault affected. */
  #listLinks(knownLinks: Cluster['dependencies'] = []): Diagnosis['links'] {
    const nodePairs = [...knownLinks];
    for (const { sources, destinations } of this.#linkFaults) {
      for (const from of sources ?? []) {
        for (const to of destinations) nodePairs.push([from, to]);
      }
    }

    const uniqueLinks = new Map(nodePairs.map(([from, to]) => [`${from} ${to}`, { from, to }]));
    return Array.from(uniqueLinks.values(), ({ from, to }) => ({
      from,
      to,
      isBroken: this.#linkFaults.some((fault) => affectsLink(fault, from, to)),
    }));
  }

  /** Finds the messages in a node's log whose pattern appears only after the first fault. */
  #findNewMessages(
    log: string,
    toRunTime: (epochMs: number) => number,
  ): Pick<NodeDiagnosis, 'firstError' | 'lines'> {
    const patternsBeforeFault = new Set<string>();
    const newGroups = new Map<string, MessageGroup>();
    const logLines = parseLogLines(log);
    for (const { text, epochMs } of logLines) {
      if (isContinuationLine(text)) continue;

      const time = toRunTime(epochMs);
      if (time >= this.#firstFaultAt) {
        if (!patternsBeforeFault.has(toMessagePattern(text))) countMessage(newGroups, text, time);
      } else if (patternsBeforeFault.size < MAX_PATTERNS) {
        // A negative time means that the line is from an earlier run on the same cluster. An error from that run must
        // still be reported if it recurs.
        const isErrorOfEarlierRun = time < 0 && ERROR_WORDS.test(text);
        if (!isErrorOfEarlierRun) patternsBeforeFault.add(toMessagePattern(text));
      }
    }

    // The first error is reported separately, so it is removed from the other messages.
    const errorEntry = [...newGroups].find(([, { text }]) => ERROR_WORDS.test(text));
    if (errorEntry === undefined) return { firstError: null, lines: selectTopGroups(newGroups) };
    const [errorPattern, errorGroup] = errorEntry;
    newGroups.delete(errorPattern);

    const errorIndex = logLines.findIndex(
      ({ text, epochMs }) => toRunTime(epochMs) === errorGroup.at && toMessagePattern(text) === errorPattern,
    );
    const texts = logLines.map(({ text }) => text.slice(0, MAX_TRACE_LINE_CHARS));
    const frame = findStackFrame(texts, errorIndex)?.slice(0, MAX_LINE_CHARS);
    const firstError = frame === undefined ? errorGroup : { ...errorGroup, frame };
    return { firstError, lines: selectTopGroups(newGroups) };
  }
}

/**
 * Returns the lines at the end of a log that explain why the process has ended. These are the last error with its most
 * telling stack frame and its root cause, and the last message. Without an error, they are the last few messages.
 */
export function extractLastLogLines(log: string): string {
  const logLines = parseLogLines(log.slice(-LOG_TAIL_CHARS));
  const texts = logLines.map(({ text }) => text.slice(0, MAX_TRACE_LINE_CHARS));
  const endEpochMs = logLines.at(-1)?.epochMs ?? 0;

  const messages = logLines
    .map((line, index) => ({ ...line, index }))
    .filter(({ text }) => !isContinuationLine(text) && !EXIT_NOTICE.test(text));
  const finalMessages = messages
    .filter(({ text, epochMs }) => endEpochMs - epochMs <= CRASH_PERIOD_MS && !WARNING_WORDS.test(text))
    .slice(-MAX_CRASH_MESSAGES);

  const errors = finalMessages.filter(({ text }) => ERROR_WORDS.test(text));
  if (errors.length === 0) {
    const shownMessages =
      finalMessages.length > 0 ? finalMessages.slice(-LAST_LINES_COUNT) : messages.slice(-1);
    return joinDistinctLines(shownMessages.map(({ text }) => text));
  }

  // A program may log an error with its trace, and then a short line such as "fatal: giving up".
  const tracedError = errors.findLast(({ index }) => findStackFrame(texts, index) !== undefined);
  const traceSummary = tracedError === undefined ? [] : summarizeTrace(texts, tracedError.index);
  return joinDistinctLines([...traceSummary, errors.at(-1)?.text, finalMessages.at(-1)?.text]);
}

/** Returns the error's line, its most telling frame, and the root cause that Java prints at the end of a trace. */
function summarizeTrace(texts: readonly string[], errorIndex: number): readonly (string | undefined)[] {
  const rootCause = texts.slice(errorIndex).findLast((text) => text.startsWith('Caused by: '));
  return [texts[errorIndex], `  at ${findStackFrame(texts, errorIndex)}`, rootCause];
}

function joinDistinctLines(lines: readonly (string | undefined)[]): string {
  const shortenedLines = lines.flatMap((line) => line?.slice(0, MAX_LINE_CHARS) ?? []);
  return [...new Set(shortenedLines)].join('\n');
}

/** Returns the message without the words that contain digits, such as ids, counts and times. */
export function toMessagePattern(message: string): string {
  const words = message.slice(0, MAX_LINE_CHARS).split(/[^\w.:-]+/);
  return words.filter((word) => !/\d/.test(word)).join(' ');
}

/** Formats a diagnosis as lines of text, for a terminal or for the failure message of a test. */
export function formatDiagnosis({ nodes, failedCalls }: Diagnosis): readonly string[] {
  const failedCallLines =
    failedCalls.length === 0 ? [] : ['calls that failed:', ...failedCalls.flatMap(formatGroup)];
  return [...failedCallLines, ...nodes.flatMap(formatNodeDiagnosis)];
}

function formatNodeDiagnosis({
  node,
  deaths: exitCount,
  firstError,
  lines,
}: NodeDiagnosis): readonly string[] {
  const groups = firstError === null ? lines : [firstError, ...lines];
  if (groups.length === 0 && exitCount === 0) return [];

  const exitCountText = exitCount === 1 ? 'once' : `${exitCount} times`;
  const exitNote = exitCount === 0 ? '' : `, which exited unexpectedly ${exitCountText}`;
  return [
    `messages that first appeared after a fault in the log of ${node}${exitNote}:`,
    ...groups.flatMap(formatGroup),
  ];
}

function formatGroup({ text, times, frame }: NonNullable<NodeDiagnosis['firstError']>): readonly string[] {
  const messageLine = `  ${times} × ${text}`;
  return frame === undefined ? [messageLine] : [messageLine, `      at ${frame}`];
}

function affectsLink({ sources, destinations }: LinkFault, from: string, to: string): boolean {
  const includesSource = sources === null || sources.includes(from);
  return includesSource && destinations.includes(to);
}

/** Splits a log into lines with timestamps, and removes their colour codes. */
function parseLogLines(log: string): readonly LogLine[] {
  const lines = Array.from(log.matchAll(/^(\d{4}-\S+Z) (.*)/gm), ([, timestamp = '', text = '']) => ({
    text: stripVTControlCharacters(text),
    epochMs: Date.parse(timestamp),
  }));
  return lines.filter(({ epochMs }) => Number.isFinite(epochMs));
}

/** Counts a message in the group of its pattern. Once the map is full, messages with new patterns are ignored. */
function countMessage(groupsByPattern: Map<string, MessageGroup>, message: string, time: number): void {
  const pattern = toMessagePattern(message);
  const group = groupsByPattern.get(pattern);
  if (group !== undefined) {
    groupsByPattern.set(pattern, { ...group, times: group.times + 1 });
  } else if (groupsByPattern.size < MAX_PATTERNS) {
    const text = message.replaceAll(/\s+/g, ' ').slice(0, MAX_LINE_CHARS);
    groupsByPattern.set(pattern, { text, at: time, times: 1 });
  }
}

/**
 * Returns the few groups that are worth showing: errors before other messages, and frequent groups before rare ones.
 */
function selectTopGroups(groupsByPattern: ReadonlyMap<string, MessageGroup>): readonly MessageGroup[] {
  const computeRank = ({ text, times }: MessageGroup): number =>
    (ERROR_WORDS.test(text) ? ERROR_RANK_BONUS : 0) + times;
  const sortedGroups = [...groupsByPattern.values()].toSorted((a, b) => computeRank(b) - computeRank(a));
  return sortedGroups.slice(0, MAX_GROUPS_SHOWN);
}
