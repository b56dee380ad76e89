# Installs LuneMQ on the machines of the group lunemq, from a release folder that a web server publishes, and makes
# them a cluster. inventory.yaml has the settings.
#	ansible-playbook -i inventory.yaml cluster.yaml
# Later, for changes and new versions, one machine after the other, so that clients always find a broker:
#	ansible-playbook -i inventory.yaml cluster.yaml -e at_a_time=1 -e version=latest
- hosts: lunemq
  become: true
  serial: "{{ at_a_time | default('100%') }}"
  tasks:
    - name: The cluster can do without this node
      when: at_a_time is defined
      ansible.builtin.command:
        cmd: lunemq-admin cluster show --wait=60
        removes: /run/lunemq/admin.sock # a node that does not run takes nothing away
      changed_when: false

    - name: Repository for apt
      when: ansible_pkg_mgr == "apt"
      block:
        - ansible.builtin.copy:
            src: "{{ repository_key }}"
            dest: /usr/share/keyrings/lunemq.asc
            mode: "0644"
        - ansible.builtin.copy:
            content: "deb [signed-by=/usr/share/keyrings/lunemq.asc] {{ repository }}/apt ./\n"
            dest: /etc/apt/sources.list.d/lunemq.list
            mode: "0644"
        - ansible.builtin.apt:
            update_cache: true
          changed_when: false

    - name: Repository for dnf
      when: ansible_pkg_mgr != "apt"
      block:
        - ansible.builtin.copy:
            src: "{{ repository_key }}"
            dest: /etc/pki/rpm-gpg/ # which is made if it is missing
            mode: "0644"
        - ansible.builtin.yum_repository:
            name: lunemq
            description: LuneMQ
            baseurl: "{{ repository }}/rpm"
            gpgkey: "file:///etc/pki/rpm-gpg/{{ repository_key | basename }}"
            repo_gpgcheck: true
            gpgcheck: false

    - name: Package
      ansible.builtin.package:
        name: lunemq
        state: "{{ version | default('present') }}"

    - name: Configuration
      ansible.builtin.template:
        src: lunemq.conf.j2
        dest: /etc/lunemq/lunemq.conf
        owner: root
        group: lunemq
        mode: "0640"
      register: configuration

    - name: Access rules
      ansible.builtin.copy:
        content: "{{ access_rules }}"
        dest: /etc/lunemq/lunemq.acl
        owner: root
        group: lunemq
        mode: "0640"

    - name: Certificate and key
      when: certificate is defined
      notify: Reload
      block:
        - ansible.builtin.copy:
            src: "{{ certificate }}"
            dest: /etc/lunemq/server.crt
            mode: "0644"
        - ansible.builtin.copy:
            src: "{{ certificate_key }}"
            dest: /etc/lunemq/server.key
            group: lunemq
            mode: "0640"

    - name: Broker
      ansible.builtin.systemd:
        name: lunemq
        enabled: true
        state: "{{ 'restarted' if configuration is changed else 'started' }}"

    - name: The node works together with the others
      ansible.builtin.command: lunemq-admin cluster show --wait=60
      changed_when: false

  handlers:
    - name: Reload
      ansible.builtin.systemd:
        name: lunemq
        state: reloaded
