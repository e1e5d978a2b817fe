/** The user's log display preferences, which are saved in the browser. */
import { preference } from '../data/browser-storage.ts';

export const isWrapped = preference('log.wrap', (text) => text !== 'false');
export const areTimesShown = preference('log.times', (text) => text !== 'false');
