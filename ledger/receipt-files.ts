/**
 * Reads and verifies the receipts that payers have saved. A receipt is a site's signed proof of a transfer's outcome.
 *
 * A file holds one JSON document, or one document on each line. A document is a bare receipt, the API's response to one
 * transfer, or its response to a batch.
 */
import { z } from 'zod';
import { tryParseJson, type LedgerSigner, type ProvenDecision } from './signer.ts';

const JsonObject = z.record(z.string(), z.unknown());
type JsonObject = z.infer<typeof JsonObject>;
const BatchResponse = z.object({ transfers: z.array(JsonObject) });

/** The outcomes for which the API sends no receipt, because nothing was decided or the decision is not at hand. */
const OUTCOMES_WITHOUT_RECEIPT: readonly unknown[] = ['pending', 'id-reused', 'archived', 'invalid'];

/**
 * Yields what each receipt in the text proves. Yields null for a receipt that is missing, is not signed by the
 * transfer's site, or contradicts the unsigned fields next to it.
 */
export function* verifyReceiptsInText(text: string, signer: LedgerSigner): Generator<ProvenDecision | null> {
  const wholeDocument = tryParseJson(text);
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  const documents = wholeDocument === undefined ? lines.map(tryParseJson) : [wholeDocument];

  for (const document of documents) {
    const results = BatchResponse.safeParse(document).data?.transfers ?? [Object(document) as JsonObject];
    for (const result of results) {
      const needsReceipt = 'receipt' in result || !OUTCOMES_WITHOUT_RECEIPT.includes(result['outcome']);
      if (needsReceipt) yield verifyTransferResult(result, signer);
    }
  }
}

/** Returns the message for a file in which `verifyReceiptsInText` has found an invalid receipt. */
export function describeInvalidReceipt(file: string, { genesisHash }: LedgerSigner): string {
  return (
    `invalid: ${file} has a receipt that is missing, is not signed by the transfer's site, or contradicts ` +
    `the fields next to it. Do not accept the file as proof of payment in ledger ${genesisHash}.`
  );
}

/** @param result The API's result for one transfer, or a bare receipt. */
function verifyTransferResult(result: JsonObject, signer: LedgerSigner): ProvenDecision | null {
  const receipt = signer.verifyReceipt(result['receipt'] ?? result);
  if (receipt === null) return null;

  // The API reports a rejection as the outcome `rejected` with a `reason`. In a receipt, that reason is the outcome.
  const { outcome, reason = outcome } = result;
  const unsignedFields: JsonObject = { ...result, outcome: outcome === 'rejected' ? reason : outcome };

  const provenFields = { ...receipt.decision, site_only: receipt.isSiteOnly };
  const isConsistent = Object.entries(provenFields).every(([field, provenValue]) => {
    const unsignedValue = unsignedFields[field];
    return unsignedValue === undefined || unsignedValue === null || unsignedValue === provenValue;
  });
  return isConsistent ? receipt : null;
}
