/** The smallest CPU and memory limits that Docker accepts. Lower values fail when the container is created or started. */
export const cpuMin = 0.01;
export const memoryBytesMin = 6 << 20;
