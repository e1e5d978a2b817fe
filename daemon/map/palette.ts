/** The map's colors, named as in the web UI's style sheet. A test checks that the two match. */

const light = {
  page: '#f7f8fa',
  surface: '#ffffff',
  sunken: '#eceef2',
  text: '#15181c',
  muted: '#4d5763',
  accent: '#1a5bb8',
  'on-accent': '#ffffff',
  line: '#dde1e7',
  ok: '#12693a',
  busy: '#1a5bb8',
  warn: '#7d4b00',
  'warn-tint': '#fcefd6',
  bad: '#ab221b',
  'bad-tint': '#fde7e5',
  unknown: '#4d5763',
  'unknown-tint': '#eceef2',
};

export type Color = keyof typeof light;

export type Palette = Readonly<Record<Color, string>>;

export type Theme = 'light' | 'dark';

export const palettes: Readonly<Record<Theme, Palette>> = {
  light,
  dark: {
    page: '#101317',
    surface: '#181c22',
    sunken: '#0b0d10',
    text: '#e7eaee',
    muted: '#a6afbb',
    accent: '#8db6f7',
    'on-accent': '#0c1c33',
    line: '#2c333c',
    ok: '#72cf90',
    busy: '#8db6f7',
    warn: '#efb95c',
    'warn-tint': '#33250b',
    bad: '#ff948b',
    'bad-tint': '#3a1917',
    unknown: '#a6afbb',
    'unknown-tint': '#262c34',
  },
};
