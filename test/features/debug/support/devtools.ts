import { once } from 'node:events'
import { eventually } from '../../../support/eventually.ts'

/** A client of the DevTools protocol, with the debugger enabled. */
export async function connectDevTools(url: string) {
  const socket = new WebSocket(url)
  const received: ReturnType<typeof JSON.parse>[] = []
  socket.addEventListener('message', ({ data }) => received.push(JSON.parse(String(data))))
  await once(socket, 'open')
  let lastId = 0
  const send = async (method: string, params?: object): Promise<void> => {
    const id = ++lastId
    socket.send(JSON.stringify({ id, method, params }))
    await eventually(method, () => received.some((reply) => reply.id === id))
  }
  const all = (method: string) => received.filter((event) => event.method === method).map(({ params }) => params)
  const topFrame = () => all('Debugger.paused')[0]?.callFrames[0]
  await send('Debugger.enable')
  return {
    send,
    /** Returns the URL of the script of the first pause. */
    async untilPaused(): Promise<string> {
      const { location } = await eventually('it pauses', topFrame)
      return all('Debugger.scriptParsed').find(({ scriptId }) => scriptId === location.scriptId).url
    },
    evaluate: (expression: string) =>
      send('Debugger.evaluateOnCallFrame', { callFrameId: topFrame().callFrameId, expression }),
    close: () => socket.close(),
  }
}
