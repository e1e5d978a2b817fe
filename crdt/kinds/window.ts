/** Defines a service's `window` field: one maintenance window or a list of them. */
import { valueOf, reportInvalid } from '../file/field-reader.ts';
import { formatWindows, isWindowText, parseWindows } from '../window-text.ts';
import type { Form } from './field.ts';
import { oneLeaf } from './forms.ts';

export const windowForm: Form<string> = oneLeaf<string>({
  type: "a time range such as 'Sun 02:00-05:00 Europe/Berlin', or a list of them",
  schema: { type: ['string', 'array'], items: { type: 'string' } },
  read: (node, path, errors) => {
    const texts = node.kind === 'list' ? node.items.map(valueOf) : [valueOf(node)];
    const spans = parseWindows(texts.map(String).join(';'));
    return 'fault' in spans ? reportInvalid(node, path, errors, spans.fault) : formatWindows(spans);
  },
  isGood: isWindowText,
});
