import { describeCases } from './suite.ts'

describeCases('failover')
