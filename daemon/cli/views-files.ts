/** Views of files. */
import type { Views } from './view.ts';

export const filesViews: Views = {};
