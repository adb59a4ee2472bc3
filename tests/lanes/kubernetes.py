"""A Kubernetes cluster for the lane `packages`: the real API server and the real controllers of StatefulSets and Jobs.

The kubelet needs a container engine, so `Pod` stands in for it: it runs a pod's command with its variables, volumes, HTTP probes
and preStop hook. It knows only the fields that our chart uses. There is no scheduler, and of the services only node ports work.
"""
import base64
import http.client
import json
import os
import re
import secrets
import ssl
import subprocess
import threading
import time

from brokers import LaneFailed
from containers import Container, call, expect, read, wait_for, write
from networks import BRIDGE

NAMESPACE = "kafka"
CORE = f"/api/v1/namespaces/{NAMESPACE}"


class Kubernetes:
    """The cluster. Its namespace admits only pods that meet the Pod Security Standard `restricted`."""

    def __init__(self, engine):
        self.engine, self.token, self.pods, self.failure = engine, secrets.token_hex(16), {}, None
        folder = f"{engine.folder}/kubernetes"
        os.mkdir(folder)
        call("mount", "-t", "tmpfs", "tmpfs", folder)
        call("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", f"{folder}/key")
        self.config = write(f"{folder}/config", json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "lane",
            "clusters": [{"name": "lane", "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": True}}],
            "users": [{"name": "lane", "user": {"token": self.token}}],
            "contexts": [{"name": "lane", "context": {"cluster": "lane", "user": "lane", "namespace": NAMESPACE}}]}), 0o600)
        self.spawn("etcd", f"--data-dir={folder}/etcd")
        self.spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--cert-dir={folder}", f"--advertise-address={BRIDGE}",
                   "--token-auth-file=" + write(f"{folder}/tokens", f"{self.token},lane,1,system:masters\n"), "--service-account-issuer=lane",
                   f"--service-account-key-file={folder}/key", f"--service-account-signing-key-file={folder}/key",
                   "--service-cluster-ip-range=10.98.0.0/24", "--disable-admission-plugins=ServiceAccount")
        wait_for(lambda: "the API server:\n" + read(f"{engine.folder}/kube-apiserver.log")[-2000:], lambda: answers(self.request, "GET", "/readyz"))
        self.spawn("kube-controller-manager", f"--kubeconfig={self.config}", "--controllers=statefulset,job", "--leader-elect=false", "--secure-port=0")
        self.api("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.thread(self.watch)

    def spawn(self, *command):
        with open(f"{self.engine.folder}/{command[0]}.log", "w") as log:
            subprocess.Popen(command, stdout=log, stderr=log)

    def thread(self, work):
        def guarded():
            try:
                work()
            except Exception as error:
                self.failure = error
                raise
        threading.Thread(target=guarded, daemon=True).start()

    def request(self, method, path, body=None):
        connection = http.client.HTTPSConnection("127.0.0.1", 6443, timeout=60, context=ssl._create_unverified_context())
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        connection.request(method, path, body and json.dumps(body), {"Authorization": "Bearer " + self.token, "Content-Type": kind})
        return connection.getresponse()

    def api(self, method, path, body=None):
        answer = self.request(method, path, body)
        text = answer.read()
        if answer.status >= 300:
            raise LaneFailed(f"{method} {path}: {text}")
        return json.loads(text)

    def secret(self, name):
        return {key: base64.b64decode(value).decode() for key, value in self.api("GET", f"{CORE}/secrets/{name}")["data"].items()}

    def watch(self):
        while True:
            for pod in self.api("GET", f"{CORE}/pods")["items"]:
                uid = pod["metadata"]["uid"]
                if uid not in self.pods:
                    self.pods[uid] = Pod(self, pod)
                    self.thread(self.pods[uid].live)
                self.pods[uid].is_deleted = "deletionTimestamp" in pod["metadata"]
            time.sleep(0.2)

    def pod(self, name):
        """The latest pod of this name, or with this beginning."""
        found = [pod for pod in list(self.pods.values()) if pod.name.startswith(name)]
        expect(found, f"Kubernetes has started no pod {name}")
        return found[-1]

    def wait_rollout(self, name):
        """Waits until all pods of the StatefulSet are up to date and ready."""
        def is_done():
            expect(not self.failure, f"the kubelet's stand-in failed: {self.failure}")
            found = self.api("GET", f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{name}")
            status = found["status"]
            counts = {status.get(count) for count in ("replicas", "readyReplicas", "updatedReplicas")}
            return status.get("observedGeneration") == found["metadata"]["generation"] and counts == {found["spec"]["replicas"]}
        wait_for(f"the pods of {name}", is_done, 150)


def answers(request, *arguments):
    try:
        return request(*arguments).status == 200
    except (OSError, http.client.HTTPException):
        return False


class Pod:
    """A pod with one container."""

    def __init__(self, cluster, pod):
        self.cluster, self.name, self.spec = cluster, pod["metadata"]["name"], pod["spec"]
        self.path, self.own = f"{CORE}/pods/{self.name}", pod["spec"]["containers"][0]
        self.is_deleted, self.exits, self.told, self.container = False, [], None, None

    def live(self):
        cluster, engine = self.cluster, self.cluster.engine
        cluster.api("POST", f"{self.path}/binding", {"metadata": {"name": self.name}, "target": {"name": "lane"}})
        user = self.spec["securityContext"]["runAsUser"]
        expect(user == engine.image.user and self.own["securityContext"]["readOnlyRootFilesystem"], "the pod has other rights than the lane gives it")
        aliases = [f"{self.name}.{self.spec['subdomain']}.{NAMESPACE}.svc.cluster.local"] if "subdomain" in self.spec else []
        # The name of a service without an address leads to its newest pod.
        aliases += [alias.split(".", 1)[1] for alias in aliases]
        self.container = Container(engine, self.name, self.environment(), self.own["command"], self.mounts(), aliases)
        for service in cluster.api("GET", f"{CORE}/services")["items"]:
            if service["spec"]["selector"] == {"statefulset.kubernetes.io/pod-name": self.name}:
                port = service["spec"]["ports"][0]
                engine.publish(port["nodePort"], self.container, port["targetPort"], BRIDGE)
        while not self.is_deleted:
            status = self.container.process.poll()
            if status is not None and self.spec["restartPolicy"] == "Never":
                return self.tell("Failed" if status else "Succeeded", False)
            if status is not None:
                self.exits.append(status)
                expect(len(self.exits) < 3, f"{self.name} ends again and again:\n{self.container.log()}")
                self.container.start()
            self.tell("Running", all(self.passes(probe) for probe in ("startupProbe", "livenessProbe", "readinessProbe")))
            time.sleep(0.2)
        self.tell("Running", False)
        call(*self.container.entering(*self.own["lifecycle"]["preStop"]["exec"]["command"]))
        self.exits.append(self.container.stop())
        cluster.api("DELETE", self.path, {"gracePeriodSeconds": 0})

    def environment(self):
        found = {}
        for variable in self.own["env"]:
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                value = {"metadata.name": self.name, "status.hostIP": BRIDGE}[source["fieldRef"]["fieldPath"]]
            elif "secretKeyRef" in source:
                value = self.cluster.secret(source["secretKeyRef"]["name"])[source["secretKeyRef"]["key"]]
            else:
                value = re.sub(r"\$\((\w+)\)", lambda name: found.get(name[1], name[0]), variable.get("value", ""))
            found[variable["name"]] = value
        return found

    def mounts(self):
        """Every volume belongs to root and to the pod's fsGroup."""
        folders, group = {}, self.spec["securityContext"]["fsGroup"]
        for volume in self.spec["volumes"]:
            name = volume.get("persistentVolumeClaim", {}).get("claimName") or secrets.token_hex(8)
            folder = folders[volume["name"]] = f"{self.cluster.engine.folder}/volumes/{name}"
            os.makedirs(folder, exist_ok=True)
            os.chown(folder, 0, group)
            os.chmod(folder, 0o2770)
            if "secret" in volume:
                for key, text in self.cluster.secret(volume["secret"]["secretName"]).items():
                    write(f"{folder}/{key}", text, volume["secret"]["defaultMode"])
        return {mount["mountPath"]: folders[mount["name"]] for mount in self.own["volumeMounts"]}

    def passes(self, probe):
        def get(wish):
            port = next(port["containerPort"] for port in self.own["ports"] if port["name"] == wish["port"])
            connection = http.client.HTTPConnection(self.container.address, port, timeout=10)
            if wish["scheme"] == "HTTPS":
                # The kubelet checks no certificate either.
                connection = http.client.HTTPSConnection(self.container.address, port, timeout=10, context=ssl._create_unverified_context())
            connection.request("GET", wish["path"])
            return connection.getresponse()
        return probe not in self.own or answers(get, self.own[probe]["httpGet"])

    def tell(self, phase, is_ready):
        if self.told != (phase, is_ready):
            self.told = (phase, is_ready)
            ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}
            self.cluster.api("PATCH", f"{self.path}/status", {"status": {"phase": phase, "conditions": [ready]}})
