/** The parts of a host's desired view that are about rendered files. A leaf, like `api.ts`. */
export interface ViewFiles {}

export interface InstanceFiles {}
