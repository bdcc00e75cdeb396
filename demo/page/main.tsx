/** The entry point of the demo's web page (the control room). It connects to the demo's server and renders `App`. */
import { render } from 'preact';
import { App } from './app.tsx';
import { createRoomStore } from './room-store.ts';
import './base.css';
import './stage.css';
import './story.css';
import './panels.css';
import './screens.css';

const container = document.querySelector('#room');
if (container !== null) {
  const store = createRoomStore();
  render(<App store={store} />, container);
}
