import { homedir } from 'node:os'

/** Returns the user's home folder. A user id without HOME and without an entry in passwd gets the working folder. */
export function homeFolder(): string {
  try {
    return homedir()
  } catch {
    return process.cwd()
  }
}
