import { readCount } from '../kit/input/read-option.ts'
import { readTimeout } from '../kit/input/read-time.ts'
import { commandGroup, type Declaration, type OptionsOf } from '../kit/subcommands/declaration.ts'

/** The subcommands that use topics. */
export const topicCommands = commandGroup('Use topics:', declare, {
  publish: async () => (await import('../commands/topic.ts')).publish,
  subscribe: async () => (await import('../commands/topic.ts')).subscribe,
})

export type TopicOptions = OptionsOf<typeof declare>

function declare(declaration: Declaration) {
  const ofTopic = (name: string, description: string, examples: readonly string[]) =>
    declaration
      .ofMesh(name, description, examples)
      .argument('<topic>', 'topic name')
      .option('--timeout <time>', 'time limit, such as 500ms or 5s; default none', readTimeout)
  return {
    publish: ofTopic('publish', 'publishes messages to a topic, from arguments or standard input', [
      "greenroom publish news 'doors open'",
      `greenroom publish prices --json '{"symbol": "TEA", "cents": 250}'`,
      'greenroom publish logs < app.log',
    ]).argument('[message...]', 'each as text, or as JSON with --json; - or none: the lines of standard input'),
    subscribe: ofTopic('subscribe', "prints a topic's messages, one per line; losses are counted on standard error", [
      'greenroom subscribe news',
      'greenroom subscribe prices --json --first 10',
    ]).option('-n, --first <number>', 'stops after this many messages', readCount),
  }
}
