/** Generates keepalived's configuration and the script that it calls. No side effects. */
import type { ProgramSpec } from '../../shared/managed-program.ts';
import { unitWord, type UnitDirs } from '../../shared/unit.ts';
import type { DesiredAddress } from '../schema/status.ts';
import { keepDomainLine } from '../../../daemon/sdk/system.ts';

export interface Instance extends DesiredAddress {
  /** The interface that carries VRRP. */
  readonly link: string;
  /** The interface that gets the address. */
  readonly device: string;
}

/** The program of each unit that can serve an address. */
export const unitPrograms: Readonly<Record<string, string>> = {
  lb: 'haproxy',
  dns: 'dnsmasq',
  time: 'chronyd',
  mail: 'exim',
};

export const hookSecondsMax = 60;

export const helperScript = `#!/bin/sh
# Written by Trellis. Usage: helper.sh release | check RUN_DIR ADDRESS | taken RUN_DIR ADDRESS [HOOK]
here=\${0%/*}
case $1 in
  release)
    ${keepDomainLine}
    # A killed keepalived leaves its addresses behind.
    while read -r address; do
      ip -o address show to "$address" | while read -r _ link _ cidr _; do ip address del "$cidr" dev "$link"; done
    done <"$here/addresses"
    exit 0 ;;
  check)
    while read -r file; do
      read -r pid <"$2/../$file" && kill -0 "$pid" || exit 1
    done <"$here/$3.needs" ;;
  taken)
    echo >"$2/$3.taken"
    [ -n "$4" ] || exit 0
    timeout -k 5 ${hookSecondsMax} "$4" "$3" >"$2/$3.log" 2>&1
    echo $? >"$2/$3.exit" ;;
esac
`;

export function keepalivedSpec(stateDir: string): ProgramSpec {
  return {
    name: 'address',
    description: 'floating addresses',
    program: 'keepalived',
    purpose: 'hold a floating address',
    units: ['keepalived.service'],
    canReload: true,
    unitLines: [
      `After=${Object.keys(unitPrograms)
        .map((name) => `trellis-${name}.service`)
        .join(' ')}`,
    ],
    serviceLines: [`ExecStopPost=/bin/sh ${unitWord(`${stateDir}/helper.sh`)} release`],
    command: `sh ./helper.sh release
rm -f "$run/parent.pid" "$run/vrrp.pid"
exec keepalived --dont-fork --dont-respawn --log-console --no-syslog --vrrp -f "$run/config" -p "$run/parent.pid" -r "$run/vrrp.pid"`,
  };
}

export function keepalivedConfig(instances: readonly Instance[], dirs: UnitDirs): string {
  return `global_defs {
  router_id trellis
  vrrp_version 3
  vrrp_garp_master_refresh 30
  vrrp_higher_prio_send_advert true
  script_user root
  enable_script_security
  dynamic_interfaces
  max_auto_priority -1
  vrrp_priority -10
}
${instances.map((one) => instanceText(one, dirs)).join('')}`;
}

function instanceText(instance: Instance, { stateDir, runDir }: UnitDirs): string {
  const { address, peers, source } = instance;
  const name = address.replaceAll(/\W/g, '_');
  const helper = (verb: string): string =>
    `/bin/sh '${stateDir}/helper.sh' ${verb} '${runDir}' ${address}`;
  // keepalived drops the address when it switches between unicast and multicast, so a host without peers needs a
  // placeholder. No VRRP router listens to the multicast groups for experiments.
  const placeholder = address.includes(':') ? 'ff02::114' : '224.0.0.254';
  return `track_file yield_${name} {
  file "${stateDir}/${address}.yield"
  weight 0
}
vrrp_script check_${name} {
  script "${helper('check')}"
  interval 1
  timeout 10
  fall 2
}
vrrp_instance address_${name} {
  state BACKUP
  nopreempt
  interface ${instance.link}
  virtual_router_id ${instance.routerId}
  priority ${instance.priority}
  advert_int 0.25
  unicast_src_ip ${source}
  check_unicast_src
  unicast_peer {
    ${peers.join('\n    ') || placeholder}
  }
  virtual_ipaddress {
    ${address} dev ${instance.device}
  }
  track_file {
    yield_${name}
  }
  track_script {
    check_${name}
  }
  notify_master "${helper('taken')} ${instance.hook ?? ''}"
}
`;
}
