import { describeCases } from './suite.ts'

describeCases('restart')
