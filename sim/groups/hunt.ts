import { type Find, type HuntOptions, huntIn } from '../hunt.ts'
import { shrink } from '../shrink.ts'
import type { GroupOutcome } from './run.ts'
import { describeStep, drawPlan, type GroupPlan } from './steps.ts'

/** Plays one seed after the other until the cluster differs from the model. Returns null when it never does. */
export function huntGroups(
  options: HuntOptions<GroupPlan, GroupOutcome>,
): Promise<Find<GroupPlan> | null> {
  return huntIn(options, {
    program: new URL('./worker.ts', import.meta.url).href,
    draw: drawPlan,
    shrink: shrinkPlan,
  })
}

/** Returns the plan with the fewest steps that still breaks the same rule. */
async function shrinkPlan(
  plan: GroupPlan,
  play: (plan: GroupPlan) => Promise<GroupOutcome>,
): Promise<GroupPlan> {
  const ruleOf = async (steps: GroupPlan['steps']): Promise<string | undefined> =>
    (await play({ ...plan, steps })).breach?.split(':', 1)[0]
  const rule = await ruleOf(plan.steps)
  return {
    ...plan,
    steps: await shrink(plan.steps, async (steps) => (await ruleOf(steps)) === rule),
  }
}

/** Returns a plan as text, with the command that plays it. */
export function describePlan({ groups, isRetryV2, queues, seed, shape, steps }: GroupPlan): string {
  const places = steps.map(({ place }) => place).join(',') || 'none'
  return [
    `${shape}, ${queues} queue(s) for each topic and master, enableRetryTopicV2=${isRetryV2}`,
    ...groups.map(
      ({ name, settings, topics }) =>
        `group ${name} reads ${topics.join(', ')}: ${JSON.stringify(settings).replaceAll('"', '')}`,
    ),
    ...steps.map(({ place, ...step }) => `${String(place).padStart(4)} ${describeStep(step)}`),
    `Play it again: npm run sim:groups -- --seed ${seed} --steps ${places}`,
  ].join('\n')
}
