/** Runs programs, and reads and writes the files of this host. */

/** Runs a program to its end. Never throws. */
export { runTool } from '../system/tools.ts';
/** Like `runTool`, but throws unless the program succeeds. */
export { mustRunTool } from '../system/tools.ts';
/** The exit code and output of a program. */
export type { ToolResult } from '../system/tools.ts';
/** Starts a program whose input or output is streamed. */
export { startProgram } from '../system/start-program.ts';
/** Collects the output of a program, up to a limit. */
export { programOutput } from '../system/start-program.ts';
/** Finds a program in PATH. */
export { programPath } from '../system/install-package.ts';
/** Returns the command that installs programs on this distribution. */
export { installCommand } from '../system/packages.ts';
/** A shell line that keeps a script's programs in its SELinux domain. */
export { keepDomainLine } from '../system/selinux.ts';
/** Reads a file, or returns null if it does not exist. */
export { readText } from '../system/atomic-file.ts';
/** Reads a file of /proc or /sys, or returns ''. */
export { readTextOrEmpty } from '../base/system-calls.ts';
/** Replaces a file durably. */
export { writeFileAtomic } from '../system/atomic-file.ts';
/** Replaces a file durably, unless it has this content. */
export { writeIfChanged } from '../system/atomic-file.ts';
/** Declares a state file, and what happens if it is damaged. */
export { defineState } from '../system/state.ts';
/** Keeps a plugin's state across restarts. */
export { StateFile } from '../system/state.ts';
/** Measures this host's CPU and memory use. */
export { readHostUsage } from '../health/load/host-usage.ts';
/** The result of `readHostUsage`. */
export type { HostUsage } from '../health/load/host-usage.ts';
/** Lists this host's own IP addresses. */
export { localAddresses } from '../net/local-addresses.ts';
/** Declares addresses that move between hosts, so that they do not count as its own. */
export { setFloatingAddresses } from '../net/local-addresses.ts';
/** Whether the daemon runs in a container. */
export { isInContainer } from '../system/container.ts';
