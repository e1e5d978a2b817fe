/** Looks up image metadata in the engine and in registries, without pulling the image. */
import os from 'node:os';
import type { ImageInspectInfo } from 'dockerode';
import { imageNameError } from '../../../crdt/containers/image-name.ts';
import {
  matchesPlatform,
  architectureIn,
  architecturesOf,
} from '../../../crdt/containers/platforms.ts';
import { PluginError } from '../../api.ts';
import type { RegistryAccess, RegistryImage } from '../../container-runtime.ts';
import { emulatedArchitectures } from '../../shared/emulators.ts';
import { reasonOf } from '../engine/errors.ts';
import { describePullError } from './pull-errors.ts';
import { registryLogin } from './registry-credentials.ts';
import { isLoginProblem } from '../../../crdt/reason.ts';
import type { EngineParts } from '../engine/engine.ts';
import { BlockList, isIPv4 } from 'node:net';
import { registryOf } from '../../../crdt/containers/registries.ts';

const registryAnswerMsMax = 15_000;

/** Implements `ContainerRuntime.atRegistry`. */
export async function lookUpInRegistry(
  { engine, context }: EngineParts,
  reference: string,
  onRefused?: (reason: string) => void,
  isAnonymous = false,
): Promise<RegistryImage | null> {
  if (imageNameError(reference) !== null) return null;
  const secret = context.secrets?.registryCredential(reference) ?? null;
  try {
    const login = isAnonymous ? null : await registryLogin(reference, secret);
    const options = login === null ? {} : { authconfig: login };
    const answer = (await engine.call(
      `look up image ${reference}`,
      () => engine.docker.getImage(reference).distribution(options),
      { timeoutMs: registryAnswerMsMax },
    )) as {
      readonly Descriptor: { readonly digest: string };
      readonly Platforms?: readonly { readonly os: string; readonly architecture: string }[] | null;
    };
    const platforms = (answer.Platforms ?? [])
      // Skip build attestations, which registries list alongside the images.
      .filter(({ architecture }) => !['', 'unknown'].includes(architecture))
      .map((one) => `${one.os}/${one.architecture}`);
    return { digest: answer.Descriptor.digest, platforms: [...new Set(platforms)] };
  } catch (error) {
    context.log.info('docker.image-not-at-registry', { reference, reason: reasonOf(error) });
    const reason = describePullError(reasonOf(error), reference, secret);
    if (reason !== null && isLoginProblem(reason.code)) onRefused?.(reason.text);
    return null;
  }
}

/** Returns an image's platform, such as 'linux/arm64/v8', or null if it declares none. */
export function platformIn(image: ImageInspectInfo): string | null {
  const { Os, Architecture, Variant } = image as ImageInspectInfo & { readonly Variant?: string };
  if ((Architecture ?? '') === '') return null;
  return [Os || 'linux', Architecture, ...(Variant ? [Variant] : [])].join('/');
}

/** Rejects with PROGRAM_FAULT if this host's CPU is known to be unable to run the image, natively or by emulation. */
export async function assertRunnablePlatform(name: string, image: ImageInspectInfo): Promise<void> {
  const platform = platformIn(image);
  const [own, ...more] = architecturesOf(os.arch());
  if (platform === null || matchesPlatform(platform, [own, ...more])) return;
  const emulated = await emulatedArchitectures();
  if (emulated === null || matchesPlatform(platform, emulated)) return;
  const reason = `image ${name} was built for ${architectureIn(platform)}, but this host is ${own}`;
  throw new PluginError('PROGRAM_FAULT', { item: name, reason }, reason);
}

export async function registryAccess(
  { engine, context }: EngineParts,
  image: string,
): Promise<RegistryAccess> {
  const login = await registryLogin(image, context.secrets?.registryCredential(image) ?? null);
  const { IndexConfigs, InsecureRegistryCIDRs } = (await engine.describe()).RegistryConfig ?? {};
  const ranges = new BlockList();
  for (const [address = '', bits] of (InsecureRegistryCIDRs ?? []).map((one) => one.split('/')))
    if (isIPv4(address)) ranges.addSubnet(address, Number(bits));
  const [registry, host] = [registryOf(image), registryOf(image).replace(/:\d+$/, '')];
  return {
    login: login?.username === undefined ? null : `${login.username}:${login.password}`,
    isInsecure:
      IndexConfigs?.[registry]?.Secure === false || host === 'localhost' || ranges.check(host),
  };
}
