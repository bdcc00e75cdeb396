/** The ledger: its sites, the shares as one site reports them, the attempt to spend twice, and the room's checks. */
import { useState } from 'preact/hooks';
import { isViolated } from '../room/model.ts';
import type { Attempt, Books, SiteView, SpendTwice } from '../room/model.ts';
import { faultsInForce } from '../room/reduce.ts';
import { usePage } from './page-context.ts';

export function PaymentsView() {
  const { view, words, figures, act, isStale } = usePage();
  const [chosen, choose] = useState(0);
  const { books, twice } = view;
  const witness = books?.sites[chosen];
  if (books === null || witness === undefined) return <p class="quiet">{words.connecting}</p>;
  const { ledger } = words;
  const cut = faultsInForce(view).find(({ request }) => request.kind === 'partition');
  const [near, far] = books.layout.sides;
  const toggleCut = (): void =>
    void act(
      cut ? { do: 'heal', fault: cut.id } : { do: 'partition', groups: [[...near], [...far]], lung: 'both' },
    );
  return (
    <div class="payments" tabIndex={0} role="group" aria-label={words.payments}>
      <div class="payments-column">
        <div class="sites">
          {books.sites.map((site, i) => (
            <button
              key={site.name}
              type="button"
              class="site"
              data-site={site.name}
              aria-pressed={i === chosen}
              onClick={() => choose(i)}
            >
              <span>
                <b>{site.name}</b> <span class="quiet">{books.layout.sites[site.name]?.join(', ')}</span>
              </span>
              <span>
                <strong>{figures.rate(site.settledPerSecond)}</strong> {ledger.perSecond}
              </span>
              <SiteStatus site={site} />
            </button>
          ))}
        </div>
        <Shares books={books} witness={witness} />
      </div>
      <div class="payments-column">
        <fieldset class="button-row" disabled={isStale}>
          <button type="button" class={cut ? 'button is-heal' : 'button'} onClick={toggleCut}>
            {cut ? ledger.join : ledger.cut}
          </button>
          <button
            type="button"
            class="button is-primary"
            disabled={twice?.isOver === false}
            onClick={() => void act({ do: 'spend-twice' })}
          >
            {ledger.spendTwice}
          </button>
        </fieldset>
        <div class="twice" role="status">
          {twice === null ? <p class="quiet">{ledger.invitation}</p> : <Attempts twice={twice} />}
        </div>
        <p class={`tally ${isViolated(books.tally) ? 'is-bad' : 'quiet'}`}>
          {isViolated(books.tally) ? '✗' : '✓'} {ledger.tally(books.tally, figures)}
        </p>
      </div>
      <p class="price quiet">{ledger.price}</p>
    </div>
  );
}

function SiteStatus({ site }: { readonly site: SiteView }) {
  const { ledger } = usePage().words;
  const lost = site.frozen.filter((name) => name !== site.name);
  return (
    <span>
      <span class={site.status === 'serving' ? 'is-good' : 'is-bad'}>
        {ledger.status[site.status] ?? site.status}
      </span>
      {lost.length > 0 && <span class="is-warn"> · {ledger.without(lost.join(', '))}</span>}
    </span>
  );
}

/** During a cut the sites report different shares, so the table shows the answer of one site. */
function Shares({ books, witness }: { readonly books: Books; readonly witness: SiteView }) {
  const { words, figures } = usePage();
  const { ledger } = words;
  const isFrozen = (site: string): boolean => witness.frozen.includes(site);
  const classOf = (site: string): string => `is-number${isFrozen(site) ? ' is-frozen' : ''}`;
  return (
    <table class="grid shares">
      <caption>{ledger.reportedBy(witness.name)}</caption>
      <thead>
        <tr>
          <th scope="col">{ledger.account}</th>
          {books.sites.map(({ name }) => (
            <th key={name} scope="col" class={classOf(name)}>
              {name}
              {isFrozen(name) && ` · ${ledger.frozen}`}
            </th>
          ))}
          <th scope="col" class="is-number">
            {ledger.inTransit}
          </th>
          <th scope="col" class="is-number">
            {ledger.balance}
          </th>
        </tr>
      </thead>
      <tbody>
        {witness.accounts.map((account) => (
          <tr key={account.name}>
            <th scope="row">{account.name}</th>
            {books.sites.map(({ name }) => (
              <td key={name} class={classOf(name)}>
                {figures.amount(account.shares[name] ?? 0)}
              </td>
            ))}
            <td class="is-number">{account.in_transit === 0 ? '–' : figures.amount(account.in_transit)}</td>
            <td class="is-number">{figures.amount(account.balance)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Attempts({ twice }: { readonly twice: SpendTwice }) {
  const { words, figures } = usePage();
  return (
    <>
      <p>{words.ledger.tries(twice.from, figures.money(twice.amount))}</p>
      <ul>
        {twice.attempts.map((attempt) => (
          <AttemptLine key={attempt.id} attempt={attempt} />
        ))}
      </ul>
      {twice.isOver && <p class="quiet">{words.ledger.refill(twice.from)}</p>}
    </>
  );
}

function AttemptLine({ attempt: { site, id, to, outcome, receipt } }: { readonly attempt: Attempt }) {
  const { ledger } = usePage().words;
  const tone = outcome === 'settled' ? 'is-good' : outcome === 'pending' ? 'is-warn' : 'is-bad';
  return (
    <li class="attempt" data-outcome={outcome}>
      <span>
        {ledger.attempt(site, to)} <code class="quiet">{id}</code>
      </span>
      <b class={tone}>{ledger.outcome[outcome]}</b>
      {receipt !== null && (
        <span title={receipt.output}>
          <a href={`data:application/json,${encodeURIComponent(receipt.json)}`} download={`${id}.json`}>
            {ledger.receipt}
          </a>
          : {receipt.isValid ? ledger.valid : <b class="is-bad">{ledger.invalid}</b>}
        </span>
      )}
    </li>
  );
}
