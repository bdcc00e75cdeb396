/** Recognises whether the two values of a failed assertion are HTTP statuses, however a library prints them. */
import { STATUS_CODES } from 'node:http';
import type { ComparedValues } from './compared-values.ts';

/** Matches `503`, `'503'`, `status code 503`, `<HTTPStatus.OK: 200>`, `503 BAD_GATEWAY` or `503: the body`. */
const STATUS =
  /^(?:(?:HTTP|status(?: code)?):? |<\w+\.\w+: )?['"]?(?<code>\d{3})(?: "?(?<reason>[\w ]+))?['">]?(?:: .*)?$/i;

/** The statuses that the lab injects, and that proxies and applications return while a service is down. */
const FAILURE_CODE = /^(?:50[0234]|429)$/;
/** The statuses that a test may expect. */
const ORDINARY_CODE = /^(?:20[0-6]|30[1-8]|4[0-2]\d)$/;
/** Such a status may mean lost data, but applications and proxies also respond with it while a service is down. */
const REFUSAL_CODE = /^4[0-2]\d$/;
const SERVER_ERROR_CODE = /^(?:5(?:0\d|1[01])|429)$/;

/** Matches the start of a list or a range, and captures its first item. */
const FIRST_ITEM = /^(?:range)?[[({]([^,)\]}]+)/;
const UPPER_LIMIT = /^<=? ?[2-5]\d\d$/;
const SUCCESS_NAME = /\b(?:Status)?(?:OK|Created|Accepted)\b|\b2xx\b/i;

/** Returns whether a test has received the status of a failed request where it expected another status. */
export function showsFailureStatus({ actual, expected }: ComparedValues): boolean {
  return FAILURE_CODE.test(findStatusCode(actual)) && isExpectedStatus(expected);
}

/** Returns whether the values may differ because of a response's status, such as one in a list of results. */
export function mayCompareStatuses({ actual, expected }: ComparedValues): boolean {
  if (REFUSAL_CODE.test(findStatusCode(actual))) return isExpectedStatus(expected);
  if (!listCodes(actual).some((code) => SERVER_ERROR_CODE.test(code))) return false;

  // Both values are equal in an assertion such as `status != 500`.
  if (actual === expected || SUCCESS_NAME.test(expected)) return true;
  return listCodes(expected).some((code) => ORDINARY_CODE.test(code));
}

function isExpectedStatus(value: string): boolean {
  const firstItem = FIRST_ITEM.exec(value)?.[1] ?? value;
  return ORDINARY_CODE.test(findStatusCode(firstItem)) || UPPER_LIMIT.test(value);
}

/** Returns '' unless the value is a status. A number with other words, such as `500 BRL`, is none. */
function findStatusCode(value: string): string {
  const { code = '', reason } = STATUS.exec(value)?.groups ?? {};
  if (reason === undefined) return code;
  return reason.replaceAll('_', ' ').toLowerCase() === STATUS_CODES[code]?.toLowerCase() ? code : '';
}

/** Lists the whole numbers of three digits. */
function listCodes(value: string): readonly string[] {
  return value.match(/(?<![\w.-])\d{3}(?![\w-]|\.\d)/g) ?? [];
}
