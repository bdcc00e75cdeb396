/** `fetch` for probes, which record a node's first response as evidence. */

const REQUEST_TIMEOUT = 'urn:aethel:problem:request-timeout';

/**
 * Works like `fetch`, but sends a request a second time if the node reports that it has not received it.
 *
 * After an aborted request, `fetch` keeps a spare connection on which it has sent nothing. The node closes such a
 * connection with 408. If a request is in transit at that moment, the 408 looks like its response, although the node
 * has never read the request.
 *
 * @see https://www.rfc-editor.org/rfc/rfc9110#name-408-request-timeout
 */
export async function fetchFromNode(url: string, init: RequestInit): Promise<Response> {
  const response = await fetch(url, init);
  if (response.status !== 408) return response;

  const problem = await response.clone().text();
  return problem.includes(REQUEST_TIMEOUT) ? fetch(url, init) : response;
}
