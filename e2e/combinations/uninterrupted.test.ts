import { describeCases } from './suite.ts'

describeCases('none')
