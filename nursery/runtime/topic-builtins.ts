import { NotExposed } from '../../node/errors/errors.ts'
import { builtinId, type BuiltinTable } from '../../rpc/functions/builtins.ts'
import type { ActorRuntime } from './actor-runtime.ts'

type TopicBuiltins = Pick<BuiltinTable, 'publish' | 'subscribe' | 'topicInterest' | 'topicDeliver' | 'topicRefused'>

let provider: ((runtime: ActorRuntime) => TopicBuiltins) | undefined

/** Sets the implementation. Topics are in the layer above, which this one must not import. */
export function provideTopicBuiltins(create: (runtime: ActorRuntime) => TopicBuiltins): void {
  provider = create
}

/** The built-ins that carry topics. Each call looks up the implementation, because it may be imported after the boot. */
export function topicBuiltins(runtime: ActorRuntime): TopicBuiltins {
  const forward =
    (name: keyof TopicBuiltins) =>
    (peer: string, ...args: unknown[]): unknown => {
      if (provider === undefined) throw new NotExposed(builtinId(name), `${runtime.self.name} does not serve topics`)
      return provider(runtime)[name](peer, ...args)
    }
  return {
    publish: forward('publish'),
    subscribe: forward('subscribe'),
    topicInterest: forward('topicInterest'),
    topicDeliver: forward('topicDeliver'),
    topicRefused: forward('topicRefused'),
  }
}
