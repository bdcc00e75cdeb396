/** The first view: two sites with their nodes, money and payments, and one sentence on what is happening. */
import { sidesIn } from '../room/model.ts';
import type { Attempt, BooksView, SiteView, ZecaView } from '../room/model.ts';
import { faultsInForce } from '../room/reduce.ts';
import { areApart, situationOf } from '../room/situation.ts';
import { looksOf } from './look.ts';
import { usePage } from './page-context.ts';

/** A checker passes only when the session is closed. Until then, it has just found nothing. */
const TONES = { pass: 'is-good', fail: 'is-bad', unknown: 'quiet' } as const;

export function Story() {
  const { view, words, figures } = usePage();
  const { books } = view;
  if (books === null) return <p class="story quiet">{words.story.now({ type: 'closed' }, figures)}</p>;
  const situation = situationOf(view, books);
  return (
    <div class="story" tabIndex={0} role="group" aria-label={words.payments}>
      {view.tour?.running !== true && (
        <p class={`now is-${situation.type}`} role="status">
          {words.story.now(situation, figures)}
        </p>
      )}
      <div class="map">
        {books.sites.map((site, i) => (
          <>
            {i > 0 && <Between books={books} />}
            <Site key={site.name} site={site} />
          </>
        ))}
      </div>
      <div class="story-foot">
        <Zeca />
        <Checks books={books} />
      </div>
    </div>
  );
}

function Site({ site }: { readonly site: SiteView }) {
  const { view, words, figures, act, isStale } = usePage();
  const { story } = words;
  const isDown = !site.isPaying && view.books?.isClosed === false;
  const faultOf = (name: string) =>
    faultsInForce(view).find(({ request }) => request.kind === 'kill-ledger' && request.process === name);
  return (
    <section
      class={`site${isDown ? ' is-down' : ''}`}
      data-site={site.name}
      aria-label={story.site(site.name)}
    >
      <div class="site-head">
        <h2>{story.site(site.name)}</h2>
        <span>
          <span class="quiet">{story.holds}</span>{' '}
          <b>{site.money === null ? '–' : figures.money(site.money)}</b>
        </span>
      </div>
      <ul class="machines" aria-label={story.machines}>
        {site.nodes.map((name) => (
          <Machine key={name} name={name} />
        ))}
        {site.processes.map(({ name, isServing }, i) => {
          const fault = faultOf(name);
          return (
            <li key={name}>
              <button
                type="button"
                class={`machine is-process${isServing && fault === undefined ? '' : ' is-out'}`}
                data-process={name}
                disabled={isStale}
                title={story.toggleProcess(fault !== undefined)}
                onClick={() =>
                  void act(fault ? { do: 'heal', fault: fault.id } : { do: 'kill-ledger', process: name })
                }
              >
                {story.process(i + 1)}
                <span class="for-ears">: {story.toggleProcess(fault !== undefined)}</span>
              </button>
            </li>
          );
        })}
      </ul>
      <ol class="flow" aria-label={words.payments}>
        {isDown && <li class="is-bad">{story.waiting(figures.count(site.waiting))}</li>}
        {site.recent.slice(isDown ? 1 : 0).map(({ id, from, to, amount }) => (
          <li key={id}>
            <span>
              {from} → {to}
            </span>
            <span>
              {figures.money(amount)} <span class="is-good">✓</span>
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}

/** A click makes it the target of the controls. */
function Machine({ name }: { readonly name: string }) {
  const { view, words, selected, select } = usePage();
  const { condition = null, isOut = false } = looksOf(view).find(({ node }) => node.name === name) ?? {};
  const tone = isOut || condition === 'cutBoth' ? ' is-out' : condition === null ? '' : ' is-hurt';
  return (
    <li>
      <button
        type="button"
        class={`machine${tone}`}
        data-machine={name}
        aria-pressed={selected === name}
        title={condition === null ? undefined : words.conditions[condition]}
        onClick={() => select(selected === name ? null : name)}
      >
        {name}
        {condition !== null && <span class="for-ears">: {words.conditions[condition]}</span>}
      </button>
    </li>
  );
}

/** The shared node, with its link to each site. */
function Between({ books: { sites, shared } }: { readonly books: BooksView }) {
  const { view, words } = usePage();
  const [near, far] = sites.map(({ name, nodes }) => {
    const isCut = nodes.every((node) => areApart(view, node, shared));
    return (
      <span key={name} class={`link${isCut ? ' is-cut' : ''}`}>
        {isCut && <b>{words.story.cut}</b>}
      </span>
    );
  });
  return (
    <div class="between">
      {near}
      <div class="shared">
        <ul class="machines">
          <Machine name={shared} />
        </ul>
        <span class="quiet">{words.story.shared}</span>
      </div>
      {far}
    </div>
  );
}

function Zeca() {
  const { view, words, act, isStale } = usePage();
  const { story } = words;
  const cut = faultsInForce(view).find(({ request }) => request.kind === 'partition');
  const toggleCut = (): void =>
    void act(cut ? { do: 'heal', fault: cut.id } : { do: 'partition', groups: sidesIn(view), lung: 'both' });
  return (
    <div class="zeca">
      <fieldset class="button-row" disabled={isStale}>
        <button type="button" class={cut ? 'button is-heal' : 'button'} onClick={toggleCut}>
          {cut ? story.join : story.split}
        </button>
        {(['far', 'twice'] as const).map((kind) => (
          <button
            key={kind}
            type="button"
            class="button"
            disabled={view.zeca?.isOver === false}
            onClick={() => void act({ do: 'spend', kind })}
          >
            {story.spend[kind]}
          </button>
        ))}
      </fieldset>
      <div role="status">
        {view.zeca === null ? <p class="quiet">{story.invitation}</p> : <Attempts zeca={view.zeca} />}
      </div>
    </div>
  );
}

function Attempts({ zeca: { kind, amount, attempts } }: { readonly zeca: ZecaView }) {
  const { words, figures } = usePage();
  return (
    <>
      <p>{words.story.tries[kind](figures.money(amount))}</p>
      <ul>
        {attempts.map((attempt) => (
          <AttemptLine key={attempt.site} attempt={attempt} />
        ))}
      </ul>
    </>
  );
}

function AttemptLine({ attempt: { site, outcome, receipt } }: { readonly attempt: Attempt }) {
  const { story } = usePage().words;
  return (
    <li class="attempt" data-outcome={outcome}>
      {story.site(site)}:{' '}
      <b class={outcome === 'settled' ? 'is-good' : 'is-warn'}>{story.outcome[outcome]}</b>{' '}
      {receipt !== null && (
        <a
          href={`data:application/json,${encodeURIComponent(receipt.json)}`}
          download={`${receipt.id}.json`}
          title={receipt.output}
        >
          {receipt.isValid ? story.receipt : story.invalid}
        </a>
      )}
    </li>
  );
}

function Checks({ books: { checks } }: { readonly books: BooksView }) {
  const { story } = usePage().words;
  const isBroken = checks.some(({ verdict }) => verdict === 'fail');
  return (
    <div class="checks">
      <h2 class={`panel-title${isBroken ? ' is-bad' : ''}`}>{story.checked}</h2>
      <ul>
        {checks.map(({ name, verdict }) => (
          <li key={name} data-verdict={verdict} title={name}>
            <span class={TONES[verdict]}>{verdict === 'fail' ? '✗' : '✓'}</span> {story.checks[name] ?? name}
          </li>
        ))}
      </ul>
    </div>
  );
}
