/** The entry point of the web UI. It processes the URL fragment, opens the live stream and renders the app. */
import './style/all.css';
import { render } from 'preact';
import { App } from './app.tsx';
import { start } from './data/live.ts';
import { followFragment } from './data/url-fragment.ts';
import { followKeyListKey } from './frame/key-list.tsx';
import { followPaletteKey } from './frame/palette.tsx';
import { followKeys } from './keys.ts';
import { followLinks } from './route.ts';
import { followTheme } from './theme.ts';
import './tab-icon.ts';

followTheme();
followLinks();
followKeys();
followPaletteKey();
followKeyListKey();
followFragment();
start();
render(<App />, document.body);
