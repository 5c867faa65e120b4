'use client'
import useSWR from 'swr'

const url = '/reports/first'
const read = async () => (await fetch(url)).json()

export default function Page() {
  const { data } = useSWR(url, read, { refreshInterval: 500, dedupingInterval: 0 })
  return (
    <main>
      <button onClick={() => fetch(url, { method: 'POST' })}>Start</button>
      <output>{data?.status === 'running' ? data.shown : data?.status}</output>
    </main>
  )
}
