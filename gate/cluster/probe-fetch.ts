/**
 * A variant of `fetch` for the gate's probes. A probe is a single test request whose response is recorded as evidence,
 * so a response that does not belong to the request would cause a false result.
 */

const HTTP_REQUEST_TIMEOUT = 408;
const REQUEST_TIMEOUT_PROBLEM_TYPE = 'urn:aethel:problem:request-timeout';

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
  if (response.status !== HTTP_REQUEST_TIMEOUT) return response;

  const body = await response.clone().text();
  const wasRequestUnread = body.includes(REQUEST_TIMEOUT_PROBLEM_TYPE);
  return wasRequestUnread ? fetch(url, init) : response;
}
