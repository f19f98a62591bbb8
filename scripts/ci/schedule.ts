interface Scheduled {
  readonly isBackground: boolean
  readonly isExclusive: boolean
}

/**
 * Runs the exclusive sections one at a time, and then the others in their order, `jobs` at a time. With several jobs,
 * background sections start at once, and use the CPU time that the exclusive ones leave.
 */
export async function schedule<T extends Scheduled>(
  sections: readonly T[],
  jobs: number,
  run: (section: T) => Promise<void>,
): Promise<void> {
  const background = sections.filter(({ isBackground }) => isBackground && jobs > 1)
  const foreground = sections.filter((section) => !background.includes(section))
  const backgroundRuns = background.map(run)

  for (const section of foreground.filter(({ isExclusive }) => isExclusive)) await run(section)

  const queue = foreground.filter(({ isExclusive }) => !isExclusive).values()
  const work = async (): Promise<void> => {
    for (const section of queue) await run(section)
  }
  await Promise.all([...backgroundRuns, ...Array.from({ length: jobs }, work)])
}
