/**
 * The page: a header, the stage with its three views, traffic and pauses below it, and controls and log beside it.
 */
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks';
import { Controls } from './controls.tsx';
import { Finder } from './finder.tsx';
import { figuresOf } from './format.ts';
import { Graph } from './graph.tsx';
import { Header } from './header.tsx';
import { Legend } from './legend.tsx';
import { Announcer, Log } from './log.tsx';
import { CALM_ABOVE } from './look.ts';
import { PageContext } from './page-context.ts';
import { ENGLISH } from './page-words.en.ts';
import { PORTUGUESE } from './page-words.pt.ts';
import { Pauses } from './pauses.tsx';
import { useSettings } from './settings.ts';
import { useShown } from './store.ts';
import type { Room } from './store.ts';
import { Story } from './story.tsx';
import { TableView } from './table-view.tsx';
import { Toast } from './toast.tsx';
import { TourStrip } from './tour.tsx';
import { Traffic } from './traffic.tsx';

const WORDS = { en: ENGLISH, pt: PORTUGUESE };
const VIEWS = ['payments', 'lattice', 'table'] as const;

export function App({ room }: { readonly room: Room }) {
  const { view, isStale } = useShown(room);
  const settings = useSettings();
  const [tab, setTab] = useState<(typeof VIEWS)[number]>('payments');
  const [selected, select] = useState<string | null>(null);
  const [search, setSearch] = useState('');
  const [isDrawing, setDrawing] = useState(false);
  const [complaint, setComplaint] = useState<string | null>(null);
  const words = WORDS[settings.language];
  const figures = useMemo(() => figuresOf(settings.language), [settings.language]);
  const endDrawing = useCallback(() => setDrawing(false), []);
  const act = useCallback<Room['send']>(
    async (command) => {
      const reason = await room.send(command);
      setComplaint(reason);
      return reason;
    },
    [room],
  );
  useEffect(() => {
    document.title = `Aethel Lattice · ${words.room}`;
  }, [words]);
  // The tour opens the view that its story needs.
  const step = view?.tour?.steps.find(({ state }) => state === 'announced')?.name;
  useEffect(() => {
    if (step !== undefined) setTab(step === 'cutP2p' || step === 'cutHttp' ? 'lattice' : 'payments');
  }, [step]);

  if (view === null) return <p class="connecting">{words.connecting}</p>;
  const page = {
    room,
    view,
    isStale,
    language: settings.language,
    words,
    figures,
    selected,
    select,
    search,
    act,
  };
  return (
    <PageContext.Provider value={page}>
      <div class={`room${isStale ? ' is-stale' : ''}`}>
        <Header settings={settings} />
        <main>
          <section class="panel stage" aria-label={words.views}>
            <div class="stage-head">
              <div class="tabs" role="group" aria-label={words.views}>
                {VIEWS.map((name) => (
                  <button key={name} type="button" aria-pressed={tab === name} onClick={() => setTab(name)}>
                    {words[name]}
                  </button>
                ))}
              </div>
              {tab === 'lattice' && <Legend />}
            </div>
            {tab !== 'payments' && view.cluster.nodes.length > CALM_ABOVE && <Finder setSearch={setSearch} />}
            <TourStrip />
            {tab === 'lattice' && <Graph isDrawing={isDrawing} endDrawing={endDrawing} />}
            {tab === 'payments' && <Story />}
            {tab === 'table' && <TableView />}
            {isDrawing && <p class="drawing-hint">{words.drawHint}</p>}
          </section>
          <Traffic />
          <Pauses />
          <Controls
            draw={() => {
              setTab('lattice');
              setDrawing(true);
            }}
          />
          <Log />
        </main>
        <Announcer />
        <Toast text={complaint} close={() => setComplaint(null)} />
      </div>
    </PageContext.Provider>
  );
}
