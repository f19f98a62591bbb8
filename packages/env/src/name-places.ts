// Keeps names apart that a file system treats as equal, such as `orders` and `Orders` on a Mac. The first keeps its
// usual place, and each later one goes into the first subfolder in which it collides with nothing:
//
//   orders    variant.1/Orders    variant.2/ORDERS
//
// The listing of the folders is the only record of the places. What collides is decided by `keyOf`, and how a name is
// spelled on the disk by `claim` and `load`. A name that Windows refuses is respelled there, and always goes into a
// subfolder, so that a copy on another system recognizes it.
import type { Disk } from './ports.ts'
import { fromWindowsName, windowsName } from './windows-names.ts'

const VARIANT = /^variant\.([1-9]\d*)$/

/** The places of the names in one folder. Nothing else may create names there meanwhile. Methods throw a DiskError. */
export class NamePlaces {
  private readonly disk: Disk
  private readonly folder: string
  /** The variant of each name; 0 is the folder itself. Null until the first use. */
  private variants: Map<string, number> | null = null
  /** The names that are spelled differently on the disk. */
  private readonly spellings = new Map<string, string>()
  private readonly takenKeys = new Set<string>()
  private variantMax = 0

  private constructor(disk: Disk, folder: string) {
    this.disk = disk
    this.folder = folder
  }

  /** Returns null if no name needs a variant folder. Existing variants stay in use on any file system. */
  static of(disk: Disk, folder: string): NamePlaces | null {
    const isNeeded =
      disk.isWindows === true || ignoresCase(disk, folder) || disk.exists(`${folder}/variant.1`)
    return isNeeded ? new NamePlaces(disk, folder) : null
  }

  /** Returns the path of a name, or a nonexistent path if the name is unknown. */
  find(name: string): string {
    const variant = this.load().get(name)
    return variant === undefined ? `${this.folder}/variant.0/${name}` : this.pathIn(variant, name)
  }

  /** Returns the path of a name that is about to be created. */
  claim(name: string): string {
    if (!this.load().has(name)) {
      const spelled = this.disk.isWindows === true ? windowsName(name) : name
      let variant = spelled === name ? 0 : 1
      while (this.takenKeys.has(keyOf(variant, name))) variant++
      this.add(variant, name, spelled)
    }
    return this.find(name)
  }

  /** Frees the place of a name, unless it still exists. */
  release(name: string): void {
    const variant = this.load().get(name)
    if (variant === undefined || this.disk.exists(this.find(name))) return
    this.load().delete(name)
    this.spellings.delete(name)
    this.takenKeys.delete(keyOf(variant, name))
  }

  /** Lists the names that exist, sorted. */
  list(): string[] {
    const names = this.folders().flatMap((folder) => this.disk.list(folder))
    return [...new Set(names.map(fromWindowsName))].filter((name) => !VARIANT.test(name)).sort()
  }

  /** Returns the folders that have names, in the order in which to sync them. */
  folders(): string[] {
    this.load()
    const all = Array.from({ length: this.variantMax }, (_, index) => this.folderOf(index + 1))
    return [...all.filter((folder) => this.disk.exists(folder)), this.folder]
  }

  private load(): Map<string, number> {
    if (this.variants !== null) return this.variants
    const found = this.disk.list(this.folder).map((name) => Number(VARIANT.exec(name)?.[1] ?? 0))
    const listings = [...new Set([0, ...found])].map((variant) => {
      return { variant, names: this.disk.list(this.folderOf(variant)) }
    })
    this.variants = new Map()
    for (const { names, variant } of listings)
      for (const spelled of names) this.add(variant, fromWindowsName(spelled), spelled)
    return this.variants
  }

  private add(variant: number, name: string, spelled: string): void {
    this.takenKeys.add(keyOf(variant, name))
    this.variantMax = Math.max(this.variantMax, variant)
    if (VARIANT.test(name) || this.load().has(name)) return
    this.load().set(name, variant)
    if (spelled !== name) this.spellings.set(name, spelled)
  }

  private folderOf(variant: number): string {
    return variant === 0 ? this.folder : `${this.folder}/variant.${variant}`
  }

  private pathIn(variant: number, name: string): string {
    return `${this.folderOf(variant)}/${this.spellings.get(name) ?? name}`
  }
}

/** Names with the same key may refer to the same file. APFS also ignores Unicode normalization. */
function keyOf(variant: number, name: string): string {
  return `${variant}/${name.normalize('NFD').toLowerCase().toUpperCase()}`
}

/** Looks up the nearest existing folder in a different case, so that no write is needed. */
function ignoresCase(disk: Disk, folder: string): boolean {
  const slash = folder.lastIndexOf('/')
  if (slash < 0) return false
  const [parent, name] = [folder.slice(0, slash), folder.slice(slash + 1)]
  const other = name === name.toUpperCase() ? name.toLowerCase() : name.toUpperCase()
  if (other === name || !disk.exists(folder)) return ignoresCase(disk, parent)
  return disk.exists(`${parent}/${other}`)
}
