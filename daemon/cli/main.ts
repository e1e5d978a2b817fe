/**
 * Entry point of the `trellis` CLI, a thin client that calls an operation on the daemon and prints the response. It
 * loads no peer-to-peer, schema or CRDT code, because `trellis status` must finish within 150 ms.
 */
import { setDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { processTerminal } from './terminal.ts';
import { runCli } from './run.ts';

// Node gives up on each address of a server but the last after 250 ms, which is too soon for a distant one.
setDefaultAutoSelectFamilyAttemptTimeout(2_000);
process.exitCode = await runCli(process.argv.slice(2), processTerminal());
