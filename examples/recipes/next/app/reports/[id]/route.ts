import { report } from '../../../report'

type Context = { params: Promise<{ id: string }> }

export async function POST(_request: Request, { params }: Context) {
  return Response.json(await report.get((await params).id).start(3))
}

export async function GET(_request: Request, { params }: Context) {
  const { status, shown } = await report.get((await params).id).read()
  return Response.json({ status, shown })
}
