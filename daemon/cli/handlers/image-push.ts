/** Implements `trellis image push`. In a context, it first uploads the image from this machine. */
import { callOperation, printAnswer } from '../show.ts';
import type { Run } from '../../commands/spec.ts';

export async function run(run: Run): Promise<void> {
  const params = { ...run.params };
  if (run.options.context !== undefined) {
    const { uploadImage } = await import('../compose/upload-image.ts');
    params['manifest'] = await uploadImage(run, String(params['image']));
  }
  printAnswer(run, await callOperation(run, params));
}
