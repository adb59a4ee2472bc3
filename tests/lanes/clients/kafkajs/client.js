// kafkajs under the rule of ../README.md.
const { readFileSync } = require('fs')
const { Kafka, CompressionTypes, CompressionCodecs, logLevel } = require('kafkajs')
const lz4 = require('lz4-napi')
const zstd = require('@bokuweb/zstd-wasm')
const { PARTITIONS, RECORDS, Reading, record } = require('./rule')

CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy')
CompressionCodecs[CompressionTypes.LZ4] = () => ({
  compress: encoder => lz4.compressFrame(encoder.buffer),
  decompress: buffer => lz4.decompressFrame(buffer),
})
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: async encoder => Buffer.from(zstd.compress(encoder.buffer)),
  // The heap is for frames that don't tell their size.
  decompress: async buffer => Buffer.from(zstd.decompress(buffer, { defaultHeapSize: 16 << 20 })),
})

const TYPES = {
  none: CompressionTypes.None,
  gzip: CompressionTypes.GZIP,
  snappy: CompressionTypes.Snappy,
  lz4: CompressionTypes.LZ4,
  zstd: CompressionTypes.ZSTD,
}

const { CLIENT_CA, CLIENT_USER, CLIENT_PASSWORD } = process.env
const login = CLIENT_CA && {
  ssl: { ca: [readFileSync(CLIENT_CA)] },
  sasl: { mechanism: 'scram-sha-512', username: CLIENT_USER, password: CLIENT_PASSWORD },
}
const connect = bootstrap => new Kafka({ ...login, brokers: bootstrap.split(','), logLevel: logLevel.ERROR })

const produce = async (bootstrap, topic, client, codecs, time, without) => {
  const kafka = connect(bootstrap)
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS, replicationFactor: 3 }] })
  await admin.disconnect()
  for (const codec of codecs.split(',')) {
    const producer = kafka.producer()
    await producer.connect()
    for (let first = 0; first < RECORDS; first += 500) {
      const messages = []
      for (let n = first; n < first + 500; n++) messages.push(record(client, codec, n, Number(time), without))
      await producer.send({ topic, acks: -1, compression: TYPES[codec], messages })
    }
    await producer.disconnect()
  }
}

// As kafkajs tells them: a name that is repeated has an array of values.
const pairs = headers =>
  Object.entries(headers).flatMap(([name, value]) => (Array.isArray(value) ? value : [value]).map(one => [name, one]))

const consume = async (bootstrap, group, protocol, ...topics) => {
  const kafka = connect(bootstrap)
  const admin = kafka.admin()
  await admin.connect()
  const ends = []
  for (const topic of topics)
    for (const { partition, high } of await admin.fetchTopicOffsets(topic)) ends.push({ topic, partition, end: Number(high) })
  await admin.disconnect()

  const reading = new Reading(ends)
  const one = await join(kafka, group, topics, reading, 0, 1)
  await until(() => reading.isRead(1))
  const two = await join(kafka, group, topics, reading, 1, 3)
  await until(() => reading.members[1] > 0)
  await one.disconnect()
  await until(() => reading.isRead(3))
  await two.disconnect()
  const three = await join(kafka, group, topics, reading, 2, 4)
  await until(() => reading.left === 0)
  await three.disconnect()
  reading.print()
}

// A member that reads no more when this many quarters of all records are read. It commits after each batch.
const join = async (kafka, group, topics, reading, member, quarters) => {
  const consumer = kafka.consumer({ groupId: group, heartbeatInterval: 500, maxWaitTimeInMs: 200 })
  await consumer.connect()
  await consumer.subscribe({ topics, fromBeginning: true })
  const eachBatch = async ({ batch, resolveOffset, heartbeat, isRunning }) => {
    while (reading.isRead(quarters)) {
      if (!isRunning()) return
      await heartbeat() // fails when the group rebalances, and then the consumer joins again
      await moment()
    }
    try {
      for (const m of batch.messages) {
        reading.add(member, batch.topic, batch.partition, Number(m.offset), m.timestamp, m.key, m.value, pairs(m.headers))
      }
    } catch (error) {
      fail(error) // the consumer would try again
    }
    resolveOffset(batch.lastOffset())
  }
  await consumer.run({ eachBatch, eachBatchAutoResolve: false })
  return consumer
}

const moment = () => new Promise(resolve => setTimeout(resolve, 20))

const until = async isSo => {
  while (!isSo()) await moment()
}

const fail = error => {
  console.error(error)
  process.exit(1)
}

const [what, ...words] = process.argv.slice(2)
const main = async () => {
  await zstd.init()
  await (what === 'produce' ? produce : consume)(...words)
}
main().catch(fail)
