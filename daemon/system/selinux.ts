/** Lets the scripts that systemd starts work under SELinux. */

export const selinuxDir = '/sys/fs/selinux';

/**
 * A shell line that keeps the programs that a script runs in the script's own SELinux domain. Programs such as nft and
 * dnsmasq would otherwise enter their own domains, which may not use the files and ports of Trellis. Without the
 * `-w` lookup, the kernel would treat the write as an attempt to create the file, and log a denial.
 */
export const keepDomainLine = `[ ! -e ${selinuxDir}/enforce ] || [ ! -w /proc/self/attr/exec ] || printf %s "$(id -Z)" >/proc/self/attr/exec || true`;
