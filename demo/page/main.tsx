/** Starts the page. */
import { render } from 'preact';
import { App } from './app.tsx';
import { openRoom } from './store.ts';
import './base.css';
import './stage.css';
import './story.css';
import './panels.css';
import './screens.css';

const place = document.querySelector('#room');
if (place !== null) render(<App room={openRoom()} />, place);
