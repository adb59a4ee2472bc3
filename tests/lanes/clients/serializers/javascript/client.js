// Writes and reads records with the serializers of @confluentinc/schemaregistry. ../README.md describes the commands.
const assert = require('assert')
const fs = require('fs')
const { create, createFileRegistry, createMutableRegistry, fromJson, toJson } = require('@bufbuild/protobuf')
const { FileDescriptorProtoSchema, FileDescriptorSetSchema, file_google_protobuf_timestamp } = require('@bufbuild/protobuf/wkt')
const confluent = require('@confluentinc/schemaregistry')

const [command, url, file] = process.argv.slice(2)
const formats = JSON.parse(fs.readFileSync(file, 'utf8').replaceAll('LANGUAGE', 'javascript'))
const client = new confluent.SchemaRegistryClient({ baseURLs: [url] })
const VALUE = confluent.SerdeType.VALUE
const DESERIALIZERS = { avro: confluent.AvroDeserializer, json: confluent.JsonDeserializer, protobuf: confluent.ProtobufDeserializer }

const files = [formats.protobuf.address, formats.protobuf.parcel].map(json => fromJson(FileDescriptorProtoSchema, json))
// Generated code gives every field its name in JSON.
for (const field of files.flatMap(file => file.messageType).flatMap(message => message.field)) field.jsonName ||= field.name
const Parcel = createFileRegistry(create(FileDescriptorSetSchema, { file: [file_google_protobuf_timestamp.proto, ...files] }))
  .getMessage('shop.Parcel')

// The serializers derive schemas from values, which have no references. So the program registers both schemas itself.
async function register (topic, schemaType, { name, address, parcel }) {
  await client.register(`${topic}-address`, { schemaType, schema: JSON.stringify(address) })
  const references = [{ name, subject: `${topic}-address`, version: 1 }]
  await client.register(`${topic}-value`, { schemaType, schema: JSON.stringify(parcel), references })
}

async function write () {
  const show = async (topic, serializer, value) => console.log(topic, (await serializer.serialize(topic, value)).toString('hex'))

  await register('javascript-avro', 'AVRO', formats.avro)
  await show('javascript-avro', new confluent.AvroSerializer(client, VALUE, { useLatestVersion: true }), formats.avro.value)

  await register('javascript-json', 'JSON', formats.json)
  const validating = new confluent.JsonSerializer(client, VALUE, { useLatestVersion: true, validate: true })
  await show('javascript-json', validating, formats.json.value)
  await assert.rejects(validating.serialize('javascript-json', formats.json.invalid), /Invalid message/)

  const config = { autoRegisterSchemas: true, registry: createMutableRegistry(Parcel) }
  await show('javascript-protobuf', new confluent.ProtobufSerializer(client, VALUE, config), fromJson(Parcel, formats.protobuf.value))
}

async function read () {
  for (const line of fs.readFileSync(0, 'utf8').trim().split('\n')) {
    const [topic, hex] = line.split(' ')
    const kind = topic.split('-')[1]
    const value = await new DESERIALIZERS[kind](client, VALUE, { validate: true }).deserialize(topic, Buffer.from(hex, 'hex'))
    console.log(topic, JSON.stringify(kind === 'protobuf' ? toJson(Parcel, create(Parcel, value)) : value))
  }
}

({ write, read })[command]()
