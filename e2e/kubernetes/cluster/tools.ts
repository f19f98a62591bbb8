// Downloads and builds the programs and images of the test cluster. This needs a network, so it runs outside the sandbox.
import { dirname, join } from 'node:path'
import { apogeeImage, pauseImage, podman } from '../../containers/podman.ts'
import { condaProgram, javaProgram, rocketmqVersions } from '../../harness/builds.ts'
import { classSharingFlags } from '../../harness/java-client.ts'

export interface Tools {
  /** The folder with helm and the programs of Kubernetes. */
  readonly bin: string
  readonly image: string
  readonly pauseImage: string
  /** The file with both images. */
  readonly archive: string
}

export async function prepareTools(dir: string): Promise<Tools> {
  const [helm, image] = await Promise.all([condaProgram('helm'), apogeeImage(), buildJavaClient()])
  const pause = await pauseImage(image)
  const archive = join(dir, 'images.tar')
  await podman('save', '--quiet', '--multi-image-archive', `--output=${archive}`, image, pause)
  return { bin: dirname(helm), image, pauseImage: pause, archive }
}

async function buildJavaClient(): Promise<void> {
  await javaProgram('client', rocketmqVersions.current)
  await classSharingFlags()
}
