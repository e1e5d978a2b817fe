/** Shapes of the answers about files. */
export interface FilesAnswers {}
