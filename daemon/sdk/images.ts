/** The images that the cluster stores. */
export { convertImage } from '../operations/images/convert-image.ts';
export { refuseUnrunnable } from '../operations/images/image-hosts.ts';
export { pushImage, pushPrefix, putOf, recordPush, runtimeOf } from '../operations/images/image.ts';
export { imageUsers, removalPuts } from '../operations/images/unused-images.ts';
export { usableBlobs } from '../operations/desired/uploads.ts';
export { readConfig } from '../operations/images/image-config.ts';
