/** The plainest client there is: status and body, for what the lab's client hides (412, 503, 507). */
export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Readonly<Record<string, unknown>>;
}

export const TIMEOUT_MS = 5_000;

/** Rejects where no whole answer came. */
export async function talk(
  url: string,
  method: 'GET' | 'PUT' | 'POST' | 'DELETE' = 'GET',
  body?: unknown,
  headers: Readonly<Record<string, string>> = {},
  timeoutMs = TIMEOUT_MS,
): Promise<Answer> {
  const sent =
    body === undefined
      ? { headers }
      : { headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) };
  const response = await fetch(url, { method, ...sent, signal: AbortSignal.timeout(timeoutMs) });
  return {
    status: response.status,
    headers: response.headers,
    body: (await response.json()) as Readonly<Record<string, unknown>>,
  };
}

export function keyUrl(base: string, key: string): string {
  return `${base}/api/lattice/state/${encodeURIComponent(key)}`;
}

/** @param series name and labels, as `/metrics` prints them. @returns 0 if the node has no such series */
export async function metricOf(base: string, series: string): Promise<number> {
  const lines = (await (await fetch(`${base}/metrics`)).text()).split('\n');
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length) ?? 0);
}

export function bytesOf(base: string, lung: string, direction: string, kind: string): Promise<number> {
  return metricOf(base, `aethel_lung_bytes_total{lung="${lung}",direction="${direction}",kind="${kind}"}`);
}
