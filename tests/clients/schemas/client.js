// Confluent's JavaScript serializers with kafkajs: client.js BOOTSTRAP REGISTRY write | read COUNT. See ../README.md.
const { readFileSync } = require('fs')
const { createFileRegistry, fromBinary, fromJson, toJson } = require('@bufbuild/protobuf')
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt')
// The package's index also loads the cloud SDKs, which are not installed.
const { SchemaRegistryClient } = require('@confluentinc/schemaregistry/dist/schemaregistry-client')
const { AvroDeserializer, AvroSerializer } = require('@confluentinc/schemaregistry/dist/serde/avro')
const { JsonDeserializer, JsonSerializer } = require('@confluentinc/schemaregistry/dist/serde/json')
const { ProtobufDeserializer, ProtobufSerializer } = require('@confluentinc/schemaregistry/dist/serde/protobuf')
const { HeaderSchemaIdSerializer, Serde, SerdeType } = require('@confluentinc/schemaregistry/dist/serde/serde')
const { CompressionCodecs, CompressionTypes, Kafka, logLevel } = require('kafkajs')

CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy') // franz-go's default

const [bootstrap, url, mode, count] = process.argv.slice(2)
const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
const registry = new SchemaRegistryClient({ baseURLs: [url] })
const TOPICS = ['avro', 'protobuf', 'json']
const text = (file) => readFileSync(file, 'utf8')

// The client's own method fails on references of references, with any registry: it requests them without `format`, and lists
// them after the Avro schemas that need them.
Serde.prototype.resolveReferences = async function (client, schema, resolved, format) {
  for (const { name, subject, version } of schema.references ?? []) {
    const referenced = await client.getSchemaMetadata(subject, version, true, format)
    await this.resolveReferences(client, referenced, resolved, format)
    resolved.set(name, referenced.schema)
  }
}

// Only the Protobuf serializer registers references by itself.
async function register(topic, extension) {
  let references = []
  for (const name of ['Address', 'Customer', 'Order']) {
    const file = `${name.toLowerCase()}.${extension}`
    const subject = name === 'Order' ? `${topic}-value` : file
    await registry.register(subject, { schemaType: topic.toUpperCase(), schema: text(file), references })
    references = [{ name: topic === 'avro' ? `shop.${name}` : file, subject, version: 1 }]
  }
}

function serialize(topic, order, config, headers) {
  if (topic === 'protobuf') {
    const types = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync('descriptors')))
    const serializer = new ProtobufSerializer(registry, SerdeType.VALUE, { ...config, autoRegisterSchemas: true, registry: types })
    return serializer.serialize(topic, fromJson(types.getMessage('shop.Order'), order), headers)
  }
  const Serializer = topic === 'avro' ? AvroSerializer : JsonSerializer
  return new Serializer(registry, SerdeType.VALUE, { ...config, useLatestVersion: true, validate: true }).serialize(topic, order, headers)
}

async function write() {
  const orders = text('orders').trim().split('\n').map((line) => JSON.parse(line))
  await register('avro', 'avsc')
  await register('json', 'json')
  const producer = kafka.producer()
  await producer.connect()
  for (const topic of TOPICS) {
    const headers = {}
    const messages = [
      { value: await serialize(topic, orders[0], {}) },
      { value: await serialize(topic, orders[1], { schemaIdSerializer: HeaderSchemaIdSerializer }, headers), headers },
    ]
    await producer.send({ topic, messages })
  }
  await producer.disconnect()
}

async function consume() {
  const records = { avro: [], protobuf: [], json: [] }
  const consumer = kafka.consumer({ groupId: `javascript-${process.pid}`, maxWaitTimeInMs: 50 })
  await consumer.connect()
  await consumer.subscribe({ topics: TOPICS, fromBeginning: true })
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ topic, message }) => {
      records[topic].push(message)
      if (TOPICS.every((name) => records[name].length >= Number(count))) resolve()
    }
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || reject(payload.error))
    consumer.run({ eachMessage }).catch(reject)
  })
  await consumer.disconnect()
  return records
}

async function read() {
  const classes = { avro: AvroDeserializer, protobuf: ProtobufDeserializer, json: JsonDeserializer }
  for (const [topic, records] of Object.entries(await consume())) {
    for (const { value, headers } of records) {
      const deserializer = new classes[topic](registry, SerdeType.VALUE, { validate: true })
      const order = await deserializer.deserialize(topic, value, headers)
      console.log(JSON.stringify(topic === 'protobuf' ? toJson(deserializer.fileRegistry.getMessage(order.$typeName), order) : order))
    }
  }
}

function fail(error) {
  console.error(`${error.name}: ${error.message}`)
  process.exit(1)
}

const timer = setTimeout(fail, 30000, new Error(`${mode} did not finish in 30 s`))
const modes = { write, read }
modes[mode]().then(() => clearTimeout(timer), fail)
