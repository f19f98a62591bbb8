import { useMemo, useState } from 'preact/hooks'
import { type Input as CallInput, call, type Row } from '../lib/api.ts'
import { useCall, useMay } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { href } from '../lib/route.ts'
import { pasteable } from '../lib/server-text.ts'
import { ownNameServers } from '../lib/state.ts'
import { Change, type DialogProps, Loss, Opener } from '../parts/dialog.tsx'
import { Badge, Card, Check, Input, Page, Select } from '../parts/frame.tsx'
import { Await, Notice } from '../parts/notices.tsx'
import { List } from '../parts/table.tsx'
import { UserBadges, usePassword } from './users.tsx'

type Rule = Row<'users.rules'>
type Account = Row<'users.list'>
type UserProps = DialogProps & { user: string }

const ACTIONS = ['Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List', 'All']

function ruleText({ actions, decision, resource, sourceIps }: Rule): string {
  return [decision, actions.join(', '), resource, ...sourceIps].join(' · ')
}

export function UserPage({ user }: { user: string }) {
  const users = useCall('users.list', {})
  const allRules = useCall('users.rules', {})
  const account = users.data?.find(({ name }) => name === user)
  const rules = useMemo(
    () => allRules.data?.filter((rule) => rule.user === user) ?? [],
    [allRules.data],
  )
  const mayChange = useMay({ type: 'Cluster', action: 'Update' }) && account?.isReadOnly === false
  const actions = mayChange && (
    <>
      <Opener text={t('Set password')}>
        {(onClose) => <SetPassword user={user} onClose={onClose} />}
      </Opener>
      <Opener text={t(account.isEnabled ? 'Disable' : 'Enable')}>
        {(onClose) => <Switch account={account} onClose={onClose} />}
      </Opener>
      <Opener kind="danger" text={t('Delete user')}>
        {(onClose) => <DeleteUser user={user} rules={rules} onClose={onClose} />}
      </Opener>
    </>
  )
  const adding = mayChange && (
    <>
      <Opener kind="small" text={t('Grant a role')}>
        {(onClose) => <Grant user={user} onClose={onClose} />}
      </Opener>
      <Opener kind="small" text={t('Add a rule')}>
        {(onClose) => <AddRule user={user} rules={rules} onClose={onClose} />}
      </Opener>
    </>
  )
  return (
    <Page title={user} parent={[t('Users and rules'), href(['users'])]} actions={actions}>
      <Await of={users}>
        {() =>
          account === undefined ? (
            <Notice tone="bad" title={t('User not found')} />
          ) : (
            <>
              <UserBadges user={account} />
              <Card title={t('Rules')} actions={adding}>
                <Await of={allRules}>
                  {() => <Rules account={account} rules={rules} mayChange={mayChange} />}
                </Await>
              </Card>
            </>
          )
        }
      </Await>
    </Page>
  )
}

function Rules({
  account,
  mayChange,
  rules,
}: {
  account: Account
  rules: readonly Rule[]
  mayChange: boolean
}) {
  const remove = ({ resource, user }: Rule) => {
    const title = t('Delete the rules for {resource}', { resource })
    return (
      <Opener kind="small" text={t('Delete')} label={title}>
        {(onClose) => (
          <Change
            title={title}
            verb={t('Delete')}
            done={t('The rules for {user} were updated.', { user })}
            isDestructive
            run={() => call('users.deleteRules', { user, resources: [resource] })}
            onClose={onClose}
          >
            <Loss lines={rules.filter((rule) => rule.resource === resource).map(ruleText)} />
          </Change>
        )}
      </Opener>
    )
  }
  return (
    <List
      id="rule-"
      label={t('Rules')}
      rows={rules}
      keyOf={(rule) => `${rule.policy} ${ruleText(rule)}`}
      textOf={ruleText}
      empty={t(
        account.isSuper
          ? 'A Super user needs no rules.'
          : 'The user has no rules, and therefore no permissions.',
      )}
      columns={[
        {
          title: t('Resource'),
          cell: ({ resource }) => <code>{resource}</code>,
          sort: ({ resource }) => resource,
        },
        { title: t('Permissions'), cell: ({ actions }) => actions.join(', ') },
        {
          title: t('Decision'),
          cell: ({ decision }) => (
            <Badge tone={decision === 'Allow' ? 'good' : 'bad'}>{t(decision)}</Badge>
          ),
        },
        { title: t('Source addresses'), cell: ({ sourceIps }) => sourceIps.join(', ') || t('all') },
        { title: t('Policy'), cell: ({ policy }) => policy },
        mayChange && { title: t('Actions'), kind: 'control', cell: remove },
      ]}
    />
  )
}

function Grant({ onClose, user }: UserProps) {
  const [form, setForm] = useState({
    role: 'reads' as 'reads' | 'sends' | 'observes' | 'administers',
    topic: '',
    group: '',
    deadLetters: false,
  })
  const { deadLetters, group, role, topic } = form
  const rights: CallInput<'access.grant'>['rights'] =
    role === 'reads'
      ? { reads: [{ topic, group: group || undefined, deadLetters }] }
      : role === 'sends'
        ? { sendsTo: [topic] }
        : { [role]: true }
  return (
    <Change
      title={t('Grant a role')}
      verb={t('Grant')}
      done={t('The rules for {user} were updated.', { user })}
      run={() => call('access.grant', { user, rights })}
      onClose={onClose}
    >
      <Select
        label={t('Role')}
        value={role}
        onInput={(value) => setForm({ ...form, role: value })}
        options={[
          ['reads', t('Reads a topic')],
          ['sends', t('Sends to a topic')],
          ['observes', t('Views everything')],
          ['administers', t('Administers the cluster')],
        ]}
      />
      {(role === 'reads' || role === 'sends') && (
        <Input
          label={t('Topic')}
          help={t('A trailing * matches a prefix.')}
          required
          value={topic}
          onInput={(value) => setForm({ ...form, topic: value })}
        />
      )}
      {role === 'reads' && (
        <Input
          label={t('Group')}
          value={group}
          onInput={(value) => setForm({ ...form, group: value })}
        />
      )}
      {role === 'reads' && (
        <Check
          label={t('Include the dead letters of the group')}
          checked={deadLetters}
          onInput={(is) => setForm({ ...form, deadLetters: is })}
        />
      )}
    </Change>
  )
}

function AddRule({ onClose, rules, user }: UserProps & { rules: readonly Rule[] }) {
  const [form, setForm] = useState({
    resource: 'Topic:',
    actions: [] as string[],
    decision: 'Allow' as Rule['decision'],
    addresses: '',
  })
  const { actions, addresses, decision } = form
  const resource = form.resource.trim()
  const rule = {
    resource,
    actions,
    decision,
    sourceIps: addresses.split(/[\s,;]+/).filter(Boolean),
  }
  const replaced = rules.filter(
    (one) => one.resource.toLowerCase() === resource.toLowerCase() && one.policy === 'Custom',
  )
  const toggle = (action: string, is: boolean): void =>
    setForm({
      ...form,
      actions: is ? [...actions, action] : actions.filter((one) => one !== action),
    })
  return (
    <Change
      title={t('Add a rule')}
      verb={t('Save')}
      done={t('The rules for {user} were updated.', { user })}
      isReady={actions.length > 0}
      isDestructive={replaced.length > 0}
      run={() => call('users.setRules', { user, rules: [rule] })}
      onClose={onClose}
    >
      <Input
        label={t('Resource')}
        help="Topic:orders, Group:billing*, Cluster:DefaultCluster, *"
        required
        value={form.resource}
        onInput={(value) => setForm({ ...form, resource: value })}
      />
      <fieldset>
        <legend>{t('Permissions')}</legend>
        {ACTIONS.map((action) => (
          <Check
            key={action}
            label={action}
            checked={actions.includes(action)}
            onInput={(is) => toggle(action, is)}
          />
        ))}
      </fieldset>
      <div class="pair">
        <Select
          label={t('Decision')}
          value={decision}
          onInput={(value) => setForm({ ...form, decision: value })}
          options={[
            ['Allow', t('Allow')],
            ['Deny', t('Deny')],
          ]}
        />
        <Input
          label={t('Source addresses')}
          help="10.0.0.0/8, 192.168.1.7"
          value={addresses}
          onInput={(value) => setForm({ ...form, addresses: value })}
        />
      </div>
      {replaced.length > 0 && <Loss lines={replaced.map(ruleText)} />}
    </Change>
  )
}

function SetPassword({ onClose, user }: UserProps) {
  const [password, field] = usePassword()
  return (
    <Change
      title={t('Set password')}
      verb={t('Set password')}
      done={t('User {user} was updated.', { user })}
      isDestructive
      run={() => call('users.update', { user, password })}
      onClose={onClose}
    >
      {field}
      <Loss
        lines={[
          t(
            'The old password stops working immediately, so clients that use it are denied. To avoid that, use “{command}”.',
            { command: pasteable('apogee access rotate', ownNameServers()) },
          ),
        ]}
      />
    </Change>
  )
}

function Switch({
  account: { isEnabled, name: user },
  onClose,
}: DialogProps & { account: Account }) {
  const verb = t(isEnabled ? 'Disable' : 'Enable')
  return (
    <Change
      title={`${verb}: ${user}`}
      verb={verb}
      done={t('User {user} was updated.', { user })}
      isDestructive={isEnabled}
      run={() => call('users.update', { user, isEnabled: !isEnabled })}
      onClose={onClose}
    >
      {isEnabled ? (
        <Loss lines={[t('All clients of this user will be denied access.')]} />
      ) : (
        <p>{t('The clients of this user will regain access.')}</p>
      )}
    </Change>
  )
}

function DeleteUser({ onClose, rules, user }: UserProps & { rules: readonly Rule[] }) {
  return (
    <Change
      title={t('Delete the user {user}', { user })}
      verb={t('Delete user')}
      done={t('User {user} was deleted.', { user })}
      isDestructive
      confirm={user}
      next={href(['users'])}
      run={() => call('users.delete', { user })}
      onClose={onClose}
    >
      <Loss
        lines={[
          t('Its password and {n} {n|rule|rules}.', { n: rules.length }),
          t('All clients of this user will be denied access.'),
        ]}
      />
    </Change>
  )
}
