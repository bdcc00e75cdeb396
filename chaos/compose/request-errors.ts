/** Recognises the errors that a client normally gets while a service is down, slow or cut off. */

const CONNECTION_ERRORS = [
  /\bE(?:CONN(?:RESET|REFUSED|ABORTED)|PIPE|TIMEDOUT|HOSTUNREACH|NETUNREACH|NOTFOUND|AI_AGAIN)\b/,
  /\bUND_ERR_|\bERR_(?:CONNECTION_|EMPTY_RESPONSE)|Connect(?:ion)?(?:Reset|Refused)?(?:Error|Exception)/,
  /connection (?:\w+ ){0,2}(?:reset|refused|terminated|closed|lost|aborted|broken)|(?:terminating|lost|bad) connection/,
  /socket hang up|other side closed|closed (?:the )?connection|broken pipe|fetch failed|failed to fetch/,
  /TypeError: terminated|Error: aborted$|unexpected EOF|: EOF$|": EOF|(?:server|remote) ?disconnected|IncompleteRead/,
  /no route to host|no such host|name or service not known|empty reply from server|failed to connect to/,
  /httpx\.(?:Read|Write|RemoteProtocol)Error|NoHttpResponseException|header parser received no bytes/,
  /Communications link failure|I\/O error occurred while sending|MaxRetriesPerRequestError/,
];

const TIMEOUTS = [
  // Playwright also reports a timeout if a page keeps showing a wrong value. That is an assertion.
  /timed out(?! \d+ms waiting for expect)|Timeout(?:Error|Exception)|(?:exceeded|due to) timeout/,
  /timeout (?:of )?(?:\d+ ?ms )?(?:exceeded|expired)|deadline exceeded|httpx\.\w+Timeout|Failed: Timeout\b/,
  /(?:i\/o|read|request|query|statement|connect|connection) timeout/,
];

const ERROR_RESPONSES = [
  /Internal Server Error|Bad Gateway|Service Unavailable|Gateway Time-?out|Too Many Requests/,
  /\b(?:HTTP(?:\/[\d.]+)?|status(?:[ _]?code)?|responded with)["']?(?: of| was| is|:|=)? ?(?:5\d\d|429)\b/,
  /(?:Response \[|returned error: )(?:5\d\d|429)\b|\b14 UNAVAILABLE\b|StatusCode\.UNAVAILABLE|code = Unavailable/,
  // A test has parsed the body of an error response as JSON. That body is empty, or is a proxy's HTML page.
  /Unexpected end of JSON input|Unexpected token '<'|Expecting value: line 1 column 1 |invalid character '<'/,
];

/** The errors that the lab injects, their consequences, and the errors of a server that stops or starts. */
const DATABASE_ERRORS = [
  /deadlock (?:detected|found)|could not serialize access|canceling statement due to|query execution was interrupted/,
  /in a read-only transaction|with the --read-only option|current transaction is aborted/,
  /too many (?:clients|connections)|max number of clients reached/,
  /write against a read only replica|is loading the dataset|Transaction discarded because of previous errors/,
  /server has gone away|database system is (?:starting up|shutting down|in recovery)/,
];

const REQUEST_ERROR = new RegExp(
  [...CONNECTION_ERRORS, ...TIMEOUTS, ...ERROR_RESPONSES, ...DATABASE_ERRORS]
    .map(({ source }) => source)
    .join('|'),
  'im',
);

/** Matches the words with which a test gives up waiting for work in the background. */
const MISSED_DEADLINES = [
  /(?:\b(?:not|never|no|still)|n't) .*\b(?:within|after|in) \d[\d.]* ?(?:m?s|sec|second|min|minute|attempt|trie)s?\b/i,
  /(?:\b(?:not|never|no)|n't) .*\bin time\b|gave up waiting|condition never satisfied/i,
];

const STATED_DEADLINE = /\b(?:within|after|in) (\d+(?:\.\d+)?) ?(ms|s|sec|second|min|minute)s?\b/i;

/** In `stored after the request timed out`, the error is only a circumstance. */
const SUBORDINATE_CLAUSE = /\b(?:after|when|while|since|following)\b/i;
const COMPLAINT = /\b(?:(?:al)?though|despite|twice|duplicated|but(?!:| (?:was|got|received)\b))\b/i;

export function mentionsRequestError(text: string): boolean {
  return REQUEST_ERROR.test(text);
}

export function reportsMissedDeadline(text: string): boolean {
  return MISSED_DEADLINES.some((pattern) => pattern.test(text)) && !COMPLAINT.test(text);
}

/** Returns the longest time for which these lines say that a test has waited, or null if one of them names no time. */
export function findLongestDeadlineMs(lines: readonly string[]): number | null {
  const deadlinesMs = lines.filter(reportsMissedDeadline).map((line) => {
    const [, count, unit = ''] = STATED_DEADLINE.exec(line.toLowerCase()) ?? [];
    if (count === undefined) return Infinity;
    return Number(count) * (unit === 'ms' ? 1 : 1_000) * (unit.startsWith('min') ? 60 : 1);
  });
  const longestMs = deadlinesMs.reduce((a, b) => Math.max(a, b), -Infinity);
  return Number.isFinite(longestMs) ? longestMs : null;
}

/** Returns whether the text is the error of a request, and not a complaint that merely mentions one. */
export function reportsRequestError(text: string): boolean {
  const match = REQUEST_ERROR.exec(text);
  if (match === null) return false;

  const clauseStart =
    text
      .slice(0, match.index)
      .split(/: |[(\n]/)
      .at(-1) ?? '';
  return !SUBORDINATE_CLAUSE.test(clauseStart) && !COMPLAINT.test(text);
}
