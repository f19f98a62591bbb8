/** Runs the sections in their order, `jobs` at a time. With several jobs, background sections are extra. */
export async function schedule<T extends { readonly isBackground: boolean }>(
  sections: readonly T[],
  jobs: number,
  run: (section: T) => Promise<void>,
): Promise<void> {
  const background = sections.filter(({ isBackground }) => isBackground && jobs > 1)
  const queue = sections.filter((section) => !background.includes(section)).values()
  const work = async (): Promise<void> => {
    for (const section of queue) await run(section)
  }
  await Promise.all([...background.map(run), ...Array.from({ length: jobs }, work)])
}
