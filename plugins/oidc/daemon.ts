/** Implements `trellis oidc …` and the calls of the login form. */
import { z } from 'zod';
import commands from './commands.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { definePlugin } from '../../daemon/process/plugin.ts';
import { finishLogin, offeredIssuer, startLogin } from './login.ts';
import { mapGroup, unmapGroup } from './mappings.ts';
import { setIssuer, statusOf, turnOff } from './setup.ts';
import { handle } from '../../daemon/operations/handle.ts';

const secret = z
  .string()
  .regex(/^[\w-]{43,128}$/)
  .describe('A random value that the browser keeps from the start of a login to its end.');
const url = z.url({ protocol: /^https?$/ });

export default definePlugin({
  operations: (tools) => [
    handle(commands['oidc set'], async (context, given) => {
      await setIssuer(context, given);
      return statusOf(context);
    }),
    handle(commands['oidc map'], async (context, given) => {
      await mapGroup(context, given);
      return statusOf(context);
    }),
    handle(commands['oidc unmap'], async (context, { group }) => {
      await unmapGroup(context, group);
      return statusOf(context);
    }),
    handle(commands['oidc off'], async (context) => {
      await turnOff(context);
      return statusOf(context);
    }),
    handle(commands['oidc show'], (context) => statusOf(context)),
    handle(commands['oidc offer'], (context) => {
      const issuer = offeredIssuer(nodeOf(context));
      return { issuer: issuer === null ? null : new URL(issuer.url).host };
    }),
    handle(commands['oidc start'], {
      params: { secret, redirectUri: url.max(500) },
      run: startLogin,
    }),
    handle(commands['oidc finish'], {
      params: {
        secret,
        url: url.max(8_000).describe('The URL to which the issuer has sent the browser.'),
        group: z.string().max(200).optional(),
      },
      run: (context, given) => finishLogin(context, tools, given),
    }),
  ],
});
